# promtool test rules alerts_test.yml
# Each test begins with something that must not fire the alert.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - name: an election is no alert; a lost majority is
    interval: 1m
    input_series:
      - {series: 'leasecache_raft_leader{job="leasecache", instance="a"}', values: 1 0 0x20}
      - {series: 'leasecache_raft_leader{job="leasecache", instance="b"}', values: 0 0 1x7 0x10}
    alert_rule_test:
      - {alertname: LeasecacheNoLeader, eval_time: 1m, exp_alerts: []}
      - alertname: LeasecacheNoLeader
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "No node leads the cluster, so none may serve"
              runbook: docs/runbook.md#leasecachenoleader

  - name: a leader that only Prometheus cannot reach is no alert
    interval: 1m
    input_series:
      - {series: 'leasecache_raft_leader{job="leasecache", instance="a"}', values: 0x20}
      - {series: 'leasecache_ready{job="leasecache", instance="a"}', values: 1x9 0x10}
    alert_rule_test:
      - {alertname: LeasecacheNoLeader, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheNoLeader
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "No node leads the cluster, so none may serve"
              runbook: docs/runbook.md#leasecachenoleader

  - name: a node forms its own cluster; another job may have another one
    interval: 1m
    input_series:
      - {series: 'leasecache_info{job="leasecache", instance="a", cluster="c1"}', values: 1x20}
      - {series: 'leasecache_info{job="leasecache", instance="b", cluster="c1"}', values: 1x20}
      - {series: 'leasecache_info{job="leasecache", instance="c", cluster="c2"}', values: _x10 1x10}
      - {series: 'leasecache_info{job="leasecache-test", instance="d", cluster="c3"}', values: 1x20}
    alert_rule_test:
      - {alertname: LeasecacheSeveralClusters, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSeveralClusters
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "The nodes have more than one cluster id, so invalidations do not reach all values"
              runbook: docs/runbook.md#leasecacheseveralclusters

  - name: the targets have their own label cluster; a node that waits to join has no id
    interval: 1m
    input_series:
      - {series: 'leasecache_info{job="leasecache", instance="a", cluster="prod", exported_cluster="c1"}', values: 1x20}
      - {series: 'leasecache_info{job="leasecache", instance="b", cluster="prod"}', values: 1x9 stale}
      - {series: 'leasecache_info{job="leasecache", instance="b", cluster="prod", exported_cluster="c2"}', values: _x10 1x10}
      - {series: 'leasecache_ready{job="leasecache", instance="b", cluster="prod"}', values: 0x9 1x10}
    alert_rule_test:
      - {alertname: LeasecacheSeveralClusters, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSeveralClusters
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "The nodes have more than one cluster id, so invalidations do not reach all values"
              runbook: docs/runbook.md#leasecacheseveralclusters

  - name: verify finds one value; stale values that readers ask for do not count
    interval: 1m
    input_series:
      - {series: 'leasecache_verify_values_total{job="leasecache", instance="a", result="different"}', values: 0x9 1x10}
      - {series: 'leasecache_verify_values_total{job="leasecache", instance="a", result="same"}', values: 0+100x20}
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="stale"}', values: 0+100x20}
    alert_rule_test:
      - {alertname: LeasecacheStaleReads, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheStaleReads
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "The cache has served values that differ from the database"
              runbook: docs/runbook.md#leasecachestalereads

  - name: clients find old values
    interval: 1m
    input_series:
      - {series: 'leasecache_client_freshness_checks_total{job="shop", instance="a", result="stale"}', values: 0x9 1x10}
      - {series: 'leasecache_client_freshness_checks_total{job="search", instance="a", leasecache_result="stale"}', values: 0x9 1x10}
      - {series: 'leasecache_client_freshness_checks_total{job="blog", instance="a", leasecache_result="fresh"}', values: 0+1x19}
      - {series: 'leasecache_client_left_stale_keys_total{job="stock", instance="a"}', values: 0x9 1x10}
    alert_rule_test:
      - {alertname: LeasecacheStaleReads, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheStaleReads
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: "The cache has served values that differ from the database"
              runbook: docs/runbook.md#leasecachestalereads
          - exp_labels: {severity: critical, job: search}
            exp_annotations:
              summary: "The cache has served values that differ from the database"
              runbook: docs/runbook.md#leasecachestalereads
          - exp_labels: {severity: critical, job: stock}
            exp_annotations:
              summary: "The cache has served values that differ from the database"
              runbook: docs/runbook.md#leasecachestalereads

  - name: signs are refused for longer than in a failover
    interval: 1m
    input_series:
      - {series: 'leasecache_client_warnings_total{job="shop", instance="a", cause="refused sign"}', values: 0+9x20}
      - {series: 'leasecache_client_warnings_total{job="search", instance="a", leasecache_cause="refused sign"}', values: 0+9x20}
      - {series: 'leasecache_client_warnings_total{job="stock", instance="a", cause="refused sign"}', values: 0x8 500x11}
      - {series: 'leasecache_client_warnings_total{job="stock", instance="a", cause="too large"}', values: 0+1x20}
    alert_rule_test:
      - {alertname: LeasecacheSignRefused, eval_time: 4m, exp_alerts: []}
      - alertname: LeasecacheSignRefused
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: "Clients bypass the cache, which serves another history of their database"
              runbook: docs/runbook.md#leasecachesignrefused
          - exp_labels: {severity: warning, job: search}
            exp_annotations:
              summary: "Clients bypass the cache, which serves another history of their database"
              runbook: docs/runbook.md#leasecachesignrefused

  - name: one of two followers dies
    interval: 1m
    input_series:
      - {series: 'leasecache_follow_followers{job="leasecache", instance="a", mapping="shop/"}', values: 2x6 1x9}
    alert_rule_test:
      - {alertname: LeasecacheNoSpareFollower, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheNoSpareFollower
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, mapping: shop/}
            exp_annotations:
              summary: "Only one follower is alive"
              runbook: docs/runbook.md#leasecachenosparefollower

  - name: the follower falls behind, and then dies
    interval: 1m
    input_series:
      - {series: 'leasecache_follow_proof_age_seconds{job="leasecache", instance="a", mapping="shop/"}', values: 0.3x4 6+60x5}
      - {series: 'leasecache_follow_bound_seconds{job="leasecache", instance="a", mapping="shop/"}', values: 0 10x9}
      - {series: 'leasecache_ready{job="leasecache", instance="a"}', values: 1x10}
    alert_rule_test:
      - {alertname: LeasecacheFollowerBehind, eval_time: 0m, exp_alerts: []}
      - {alertname: LeasecacheFollowerBehind, eval_time: 4m, exp_alerts: []}
      - alertname: LeasecacheFollowerBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, mapping: shop/}
            exp_annotations:
              summary: "The follower's newest proof is older than half of its bound"
              runbook: docs/runbook.md#leasecachefollowerbehind
      - {alertname: LeasecacheNoProof, eval_time: 6m, exp_alerts: []}
      - alertname: LeasecacheNoProof
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, mapping: shop/}
            exp_annotations:
              summary: "No follower is up to date, so the database gets all reads of the followed keys"
              runbook: docs/runbook.md#leasecachenoproof

  - name: a restart is no alert
    interval: 1m
    input_series:
      - {series: 'up{job="leasecache", instance="a"}', values: 1 0 1x7 0x10}
      - {series: 'leasecache_ready{job="leasecache", instance="b"}', values: 1x9 0x10}
      - {series: 'up{job="shop", instance="a"}', values: 0x20}
      - {series: 'leasecache_nodes{job="leasecache", instance="c", state="down"}', values: 0x9 2x10}
    alert_rule_test:
      - {alertname: LeasecacheNodeDown, eval_time: 1m, exp_alerts: []}
      - alertname: LeasecacheNodeDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, instance: a}
            exp_annotations:
              summary: "a is down or not ready"
              runbook: docs/runbook.md#leasecachenodedown
          - exp_labels: {severity: critical, job: leasecache, instance: b}
            exp_annotations:
              summary: "b is down or not ready"
              runbook: docs/runbook.md#leasecachenodedown

  - name: a forgotten node is no alert; a member or a cluster that loses its targets is
    interval: 1m
    input_series:
      - {series: 'up{job="leasecache", instance="a"}', values: 1x20}
      - {series: 'leasecache_ready{job="leasecache", instance="forgotten"}', values: 1 1 stale}
      - {series: 'leasecache_nodes{job="leasecache", instance="a", state="down"}', values: 0x9 1x10}
      - {series: 'up{job="leasecache-gone", instance="b"}', values: 1x9 stale}
      - {series: 'leasecache_ready{job="leasecache-gone", instance="b"}', values: 1x9 stale}
    alert_rule_test:
      - {alertname: LeasecacheNodeDown, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheNodeDown
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "A node without a target is down or not ready"
              runbook: docs/runbook.md#leasecachenodedown
          - exp_labels: {severity: critical, job: leasecache-gone}
            exp_annotations:
              summary: "A node without a target is down or not ready"
              runbook: docs/runbook.md#leasecachenodedown

  - name: the rejections of one failover are no alert
    interval: 1m
    input_series:
      - {series: 'leasecache_unavailable_total{job="leasecache", instance="a", reason="owner_gone"}', values: 0 9000x8 9000+600x10}
    alert_rule_test:
      - {alertname: LeasecacheUnavailable, eval_time: 4m, exp_alerts: []}
      - alertname: LeasecacheUnavailable
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, reason: owner_gone}
            exp_annotations:
              summary: "Requests are rejected as unavailable: owner_gone"
              runbook: docs/runbook.md#leasecacheunavailable

  - name: a tier that was switched off by hand is no alert
    interval: 1m
    input_series:
      - {series: 'leasecache_disk_failing{job="leasecache", instance="a"}', values: 0x9 1x10}
      - {series: 'leasecache_disk_tier_on{job="leasecache", instance="b"}', values: 0x20}
      - {series: 'leasecache_disk_tier_faults_total{job="leasecache", instance="b"}', values: 0x9 1x10}
    alert_rule_test:
      - {alertname: LeasecacheDiskFailing, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheDiskFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, instance: a}
            exp_annotations:
              summary: "a cannot use its data directory or its disk tier"
              runbook: docs/runbook.md#leasecachediskfailing
          - exp_labels: {severity: critical, job: leasecache, instance: b}
            exp_annotations:
              summary: "b cannot use its data directory or its disk tier"
              runbook: docs/runbook.md#leasecachediskfailing

  - name: from 99 % to 85 %, after an idle time
    interval: 1m
    input_series:
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="hit"}', values: 0x9 0+9900x29 297000+8500x20}
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="miss"}', values: 0x9 0+100x29 3000+1500x20}
      - {series: 'leasecache_copy_hits_total{job="leasecache", instance="a"}', values: 0x90}
    alert_rule_test:
      - {alertname: LeasecacheHitRateFalls, eval_time: 40m, exp_alerts: []}
      - alertname: LeasecacheHitRateFalls
        eval_time: 52m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "The hit rate is below 80 %, or ten points below that of the last hour"
              runbook: docs/runbook.md#leasecachehitratefalls

  - name: half of the reads miss, first of few and then of many
    interval: 1m
    input_series:
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="hit"}', values: 0+10x9 100+6000x10}
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="doubt"}', values: 0+10x9 100+6000x10}
      - {series: 'leasecache_copy_hits_total{job="leasecache", instance="a"}', values: 0x90}
    alert_rule_test:
      - {alertname: LeasecacheHitRateFalls, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheHitRateFalls
        eval_time: 18m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "The hit rate is below 80 %, or ten points below that of the last hour"
              runbook: docs/runbook.md#leasecachehitratefalls

  - name: most hits are on copies, until those end
    interval: 1m
    input_series:
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="hit"}', values: 0+1200x40}
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="miss"}', values: 0+1200x40}
      - {series: 'leasecache_copy_hits_total{job="leasecache", instance="b"}', values: 0+100000x20 2000000x20}
    alert_rule_test:
      - {alertname: LeasecacheHitRateFalls, eval_time: 19m, exp_alerts: []}
      - alertname: LeasecacheHitRateFalls
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "The hit rate is below 80 %, or ten points below that of the last hour"
              runbook: docs/runbook.md#leasecachehitratefalls

  - name: readers wait for a load that hangs
    interval: 1m
    input_series:
      - {series: 'leasecache_parked_readers{job="leasecache", instance="a"}', values: 0 1000 3x7 500x10}
    alert_rule_test:
      - {alertname: LeasecacheStampede, eval_time: 1m, exp_alerts: []}
      - alertname: LeasecacheStampede
        eval_time: 13m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "Many readers wait for loads"
              runbook: docs/runbook.md#leasecachestampede

  - name: readers wait between the scrapes
    interval: 1m
    input_series:
      - {series: 'leasecache_reader_wait_duration_seconds_sum{job="leasecache", instance="a"}', values: 0+6x9 60+3000x10}
    alert_rule_test:
      - {alertname: LeasecacheStampede, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheStampede
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "Many readers wait for loads"
              runbook: docs/runbook.md#leasecachestampede

  - name: a full cache always evicts a little
    interval: 1m
    input_series:
      - {series: 'leasecache_evictions_total{job="leasecache", instance="a"}', values: 0+1200x19 24000+30000x20}
      - {series: 'leasecache_reads_total{job="leasecache", instance="a", result="hit"}', values: 0+60000x40}
    alert_rule_test:
      - {alertname: LeasecacheEvictions, eval_time: 19m, exp_alerts: []}
      - alertname: LeasecacheEvictions
        eval_time: 35m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a evicts more than one value for ten reads"
              runbook: docs/runbook.md#leasecacheevictions

  - name: young doubts all the time, then one that stays
    interval: 1m
    input_series:
      - {series: 'leasecache_oldest_costly_doubt_age_seconds{job="leasecache", instance="a"}', values: 30x9 30+60x10}
    alert_rule_test:
      - {alertname: LeasecacheOldDoubts, eval_time: 10m, exp_alerts: []}
      - alertname: LeasecacheOldDoubts
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a has doubts older than a minute"
              runbook: docs/runbook.md#leasecacheolddoubts

  - name: an old doubt, which readers meet only later
    interval: 1m
    input_series:
      - {series: 'leasecache_oldest_doubt_age_seconds{job="leasecache", instance="a"}', values: 0+60x20}
      - {series: 'leasecache_oldest_costly_doubt_age_seconds{job="leasecache", instance="a"}', values: 0x10 660+60x9}
    alert_rule_test:
      - {alertname: LeasecacheOldDoubts, eval_time: 10m, exp_alerts: []}
      - alertname: LeasecacheOldDoubts
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a has doubts older than a minute"
              runbook: docs/runbook.md#leasecacheolddoubts

  - name: it takes a large share and a high rate
    interval: 1m
    input_series:
      - {series: 'leasecache_hot_key_share_ratio{job="leasecache", instance="a", rank="1"}', values: 0.9x20}
      - {series: 'leasecache_hot_key_requests_per_second{job="leasecache", instance="a", rank="1"}', values: 5x9 9000x10}
      - {series: 'leasecache_hot_key_share_ratio{job="leasecache", instance="b", rank="1"}', values: 0.05x20}
      - {series: 'leasecache_hot_key_requests_per_second{job="leasecache", instance="b", rank="1"}', values: 9000x20}
    alert_rule_test:
      - {alertname: LeasecacheHotKey, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheHotKey
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a, rank: 1}
            exp_annotations:
              summary: "One key gets more than 30 % of the requests of a"
              runbook: docs/runbook.md#leasecachehotkey

  - name: only the slow node is named, although it finds another one slow
    interval: 1m
    input_series:
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="n1", peer="n3"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="n1", peer="n3"}', values: 0+300x20}
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="n2", peer="n3"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="n2", peer="n3"}', values: 0+300x20}
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="n3", peer="n1"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="n3", peer="n1"}', values: 0+300x20}
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="n2", peer="n1"}', values: 0+0.3x20}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="n2", peer="n1"}', values: 0+300x20}
    alert_rule_test:
      - {alertname: LeasecacheSlowNode, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSlowNode
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, node: n3}
            exp_annotations:
              summary: "Node n3 is slow"
              runbook: docs/runbook.md#leasecacheslownode

  - name: a node without others stalls
    interval: 1m
    input_series:
      - {series: 'leasecache_stall_duration_seconds_sum{job="leasecache", instance="a"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_stall_duration_seconds_count{job="leasecache", instance="a"}', values: 0+300x20}
      - {series: 'leasecache_info{job="leasecache", instance="a", node="n1"}', values: 1x20}
    alert_rule_test:
      - {alertname: LeasecacheSlowNode, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSlowNode
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, node: n1}
            exp_annotations:
              summary: "Node n1 is slow"
              runbook: docs/runbook.md#leasecacheslownode

  - name: of two nodes, only the one that stalls is named
    interval: 1m
    input_series:
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="a", peer="n2"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="a", peer="n2"}', values: 0+300x20}
      - {series: 'leasecache_peer_probe_duration_seconds_sum{job="leasecache", instance="b", peer="n1"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_peer_probe_duration_seconds_count{job="leasecache", instance="b", peer="n1"}', values: 0+300x20}
      - {series: 'leasecache_stall_duration_seconds_sum{job="leasecache", instance="b"}', values: 0+0.3x9 3+30x10}
      - {series: 'leasecache_stall_duration_seconds_count{job="leasecache", instance="b"}', values: 0+300x20}
      - {series: 'leasecache_info{job="leasecache", instance="b", node="n2"}', values: 1x20}
    alert_rule_test:
      - {alertname: LeasecacheSlowNode, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSlowNode
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, node: n2}
            exp_annotations:
              summary: "Node n2 is slow"
              runbook: docs/runbook.md#leasecacheslownode

  - name: the labels of a target change, so for a while it has two series; one of its labels is node
    interval: 1m
    input_series:
      - {series: 'leasecache_stall_duration_seconds_sum{job="leasecache", instance="a", pod="old"}', values: 0+0.3x9 3+30x4 stale}
      - {series: 'leasecache_stall_duration_seconds_count{job="leasecache", instance="a", pod="old"}', values: 0+300x14 stale}
      - {series: 'leasecache_stall_duration_seconds_sum{job="leasecache", instance="a", pod="new"}', values: _x13 0+30x10}
      - {series: 'leasecache_stall_duration_seconds_count{job="leasecache", instance="a", pod="new"}', values: _x13 0+300x10}
      - {series: 'leasecache_info{job="leasecache", instance="a", pod="old", node="host7", exported_node="n1"}', values: 1x14 stale}
      - {series: 'leasecache_info{job="leasecache", instance="a", pod="new", node="host7", exported_node="n1"}', values: _x13 1x10}
    alert_rule_test:
      - {alertname: LeasecacheSlowNode, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheSlowNode
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, node: n1}
            exp_annotations:
              summary: "Node n1 is slow"
              runbook: docs/runbook.md#leasecacheslownode

  - name: one burst is no alert
    interval: 1m
    input_series:
      - {series: 'leasecache_reads_shed_total{job="leasecache", instance="a"}', values: 0 9000x8 9000+600x10}
    alert_rule_test:
      - {alertname: LeasecacheOverload, eval_time: 4m, exp_alerts: []}
      - alertname: LeasecacheOverload
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a is overloaded and rejects reads"
              runbook: docs/runbook.md#leasecacheoverload

  - name: a full cache is no alert
    interval: 1m
    input_series:
      - {series: 'process_resident_memory_bytes{job="leasecache", instance="a"}', values: 1050x9 1300x10}
      - {series: 'leasecache_memory_limit_bytes{job="leasecache", instance="a"}', values: 1000x20}
      - {series: 'leasecache_connections_closed_total{job="leasecache", instance="b", reason="memory"}', values: 0x9 1+1x10}
      - {series: 'leasecache_leases_dropped_total{job="leasecache", instance="c"}', values: 0x9 1+1x10}
    alert_rule_test:
      - {alertname: LeasecacheMemory, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheMemory
        eval_time: 17m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a exceeds its memory, or drops connections or leases for lack of it"
              runbook: docs/runbook.md#leasecachememory
          - exp_labels: {severity: warning, job: leasecache, instance: b}
            exp_annotations:
              summary: "b exceeds its memory, or drops connections or leases for lack of it"
              runbook: docs/runbook.md#leasecachememory
          - exp_labels: {severity: warning, job: leasecache, instance: c}
            exp_annotations:
              summary: "c exceeds its memory, or drops connections or leases for lack of it"
              runbook: docs/runbook.md#leasecachememory

  - name: near the limit
    interval: 1m
    input_series:
      - {series: 'leasecache_connections{job="leasecache", instance="a"}', values: 800x9 950x10}
      - {series: 'leasecache_connections_max{job="leasecache", instance="a"}', values: 1000x20}
    alert_rule_test:
      - {alertname: LeasecacheConnections, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheConnections
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a uses more than 90 % of its connections"
              runbook: docs/runbook.md#leasecacheconnections

  - name: two weeks and ten minutes are left
    interval: 1m
    input_series:
      - {series: 'leasecache_certificate_expiry_timestamp_seconds{job="leasecache", instance="a", certificate="ca"}', values: 1210200x20}
    alert_rule_test:
      - {alertname: LeasecacheCertificateExpires, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheCertificateExpires
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a, certificate: ca}
            exp_annotations:
              summary: "The ca certificate of a expires within two weeks"
              runbook: docs/runbook.md#leasecachecertificateexpires

  - name: an old certificate is put back
    interval: 1m
    input_series:
      - {series: 'leasecache_certificate_expiry_timestamp_seconds{job="leasecache", instance="a", certificate="node"}', values: 9999999x9 86400x10}
    alert_rule_test:
      - {alertname: LeasecacheCertificateExpires, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheCertificateExpires
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, instance: a, certificate: node}
            exp_annotations:
              summary: "The node certificate of a expires within two days, or has expired"
              runbook: docs/runbook.md#leasecachecertificateexpires

  - name: a journal fails, and two nodes stay down
    interval: 1m
    input_series:
      - {series: 'leasecache_disk_failing{job="leasecache", instance="a"}', values: 0x10}
      - {series: 'leasecache_durable_disk_failing{job="leasecache", instance="a"}', values: 0x2 1x8}
      - {series: 'leasecache_durable_waiting_shards{job="leasecache", instance="a"}', values: 0x2 7x8}
    alert_rule_test:
      - {alertname: LeasecacheDiskFailing, eval_time: 2m, exp_alerts: []}
      - {alertname: LeasecacheDurableKeysWait, eval_time: 2m, exp_alerts: []}
      - alertname: LeasecacheDiskFailing
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache, instance: a}
            exp_annotations:
              summary: "a cannot use its data directory or its disk tier"
              runbook: docs/runbook.md#leasecachediskfailing
      - alertname: LeasecacheDurableKeysWait
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: critical, job: leasecache}
            exp_annotations:
              summary: "Sessions, carts and locks of leasecache wait for nodes that are down"
              runbook: docs/runbook.md#leasecachedurablekeyswait

  - name: one of two nodes is lost, beside a single node
    interval: 1m
    input_series:
      - {series: 'leasecache_shards_without_backup{job="leasecache", instance="a"}', values: 512x10}
      - {series: 'leasecache_nodes{job="leasecache", instance="a", state="alive"}', values: 1x10}
      - {series: 'leasecache_nodes{job="leasecache", instance="a", state="down"}', values: 1x10}
      - {series: 'leasecache_shards_without_backup{job="single", instance="b"}', values: 1024x10}
      - {series: 'leasecache_nodes{job="single", instance="b", state="alive"}', values: 1x10}
      - {series: 'leasecache_durable_used_bytes{job="leasecache", instance="a"}', values: 50x10}
      - {series: 'leasecache_durable_owned_bytes{job="leasecache", instance="a"}', values: 20x10}
      - {series: 'leasecache_durable_share_after_loss{job="leasecache", instance="a"}', values: 0.5x10}
      - {series: 'leasecache_durable_owned_bytes{job="leasecache", instance="large"}', values: 150x2 170x8}
      - {series: 'leasecache_durable_share_after_loss{job="leasecache", instance="large"}', values: 1x10}
      - {series: 'leasecache_durable_used_bytes{job="leasecache", instance="large"}', values: 210x10}
      - {series: 'leasecache_durable_room_bytes{job="leasecache", instance="large"}', values: 300x10}
      - {series: 'leasecache_durable_used_bytes{job="single", instance="b"}', values: 89x2 91x8}
      - {series: 'leasecache_durable_room_bytes{job="single", instance="b"}', values: 100x10}
      - {series: 'leasecache_durable_room_bytes{job="leasecache", instance="a"}', values: 100x10}
    alert_rule_test:
      - {alertname: LeasecacheBackupsMissing, eval_time: 1m, exp_alerts: []}
      - alertname: LeasecacheBackupsMissing
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "Shards of a have no backup"
              runbook: docs/runbook.md#leasecachebackupsmissing
      - {alertname: LeasecacheDurableRoomLow, eval_time: 7m, exp_alerts: []}
      - alertname: LeasecacheDurableRoomLow
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache, instance: a}
            exp_annotations:
              summary: "a is short of room for durable values, or would be without another node"
              runbook: docs/runbook.md#leasecachedurableroomlow
          - exp_labels: {severity: warning, job: single, instance: b}
            exp_annotations:
              summary: "b is short of room for durable values, or would be without another node"
              runbook: docs/runbook.md#leasecachedurableroomlow

  - name: durable values are lost in the tenth minute
    interval: 1m
    input_series:
      - {series: 'leasecache_durable_last_loss_timestamp_seconds{job="leasecache", instance="a"}', values: 0x9 600x70}
      - {series: 'leasecache_durable_last_loss_timestamp_seconds{job="leasecache", instance="b"}', values: 0x9 600x70}
    alert_rule_test:
      - {alertname: LeasecacheDurableValuesLost, eval_time: 9m, exp_alerts: []}
      - alertname: LeasecacheDurableValuesLost
        eval_time: 11m
        exp_alerts:
          - exp_labels: {severity: warning, job: leasecache}
            exp_annotations:
              summary: "Sessions, carts and locks of leasecache were lost"
              runbook: docs/runbook.md#leasecachedurablevalueslost
      - {alertname: LeasecacheDurableValuesLost, eval_time: 71m, exp_alerts: []}
