package install

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasecache/leasecache/internal/build"
)

// TestKubernetes has a real API server validate and store the objects, and then plays the kubelet and the DNS for them.
func TestKubernetes(t *testing.T) {
	t.Parallel()
	machines := boot(t, []string{"worker0", "worker1", "worker2"}, "helm", "kubectl", "kube-apiserver", "etcd")
	m, page := machines[0], openPage(t, "install/kubernetes.md")
	m.run(read(t, "apiserver.sh"))
	m.run("sudo dpkg --install leasecache_*_$(dpkg --print-architecture).deb")
	m.await("curl -fsS --cacert .kube/apiserver.crt --oauth2-bearer test https://127.0.0.1:6443/readyz")
	m.run(page("Certificates"))
	checkChart(t, m)
	m.run(page("With Helm"))

	var set statefulSet
	var headless service
	m.get("statefulset/leasecache", &set)
	m.get("service/"+set.Spec.ServiceName, &headless)
	require.Len(t, machines, set.Spec.Replicas)
	require.Equal(t, "Parallel", set.Spec.PodManagementPolicy)
	require.Equal(t, "None", headless.Spec.ClusterIP)
	require.True(t, headless.Spec.PublishNotReadyAddresses)
	require.Equal(t, set.Spec.Template.Metadata.Labels, headless.Spec.Selector)

	pod := set.Spec.Template.Spec
	var secret struct{ Data map[string][]byte }
	m.get("secret/"+pod.Volumes[0].Secret.SecretName, &secret)
	domain, hosts := set.Spec.ServiceName+".cache.svc", "127.0.0.1 localhost\n"
	for i, worker := range machines {
		hosts += fmt.Sprintf("%s %s leasecache-%d.%s %[4]s\n", worker.addr, worker.name, i, domain)
	}
	c := pod.Containers[0]
	settings := m.configuredEnv(c)
	for i, worker := range machines {
		worker.write("/etc/hosts", hosts)
		worker.runPod(pod, fmt.Sprint("leasecache-", i), secret.Data, settings)
		worker.await(c.probe(worker, c.StartupProbe))
		if i == 0 { // it waits for the others, and must not be killed for that
			worker.run(c.probe(worker, c.LivenessProbe))
			worker.fails(c.probe(worker, c.ReadinessProbe), "503")
		}
	}
	for _, worker := range machines {
		worker.await(c.probe(worker, c.ReadinessProbe))
	}
	shop := m.addUser(page("The first user"))
	cluster := m.awaitCluster("localhost")
	shop.writes(m, "leasecache.cache.svc")
	machines[2].run("sudo podman restart leasecache")
	machines[2].await(c.probe(machines[2], c.ReadinessProbe))
	for i, n := range cluster.Nodes {
		require.Equal(t, n.ID+"."+domain+":11211", n.Clients)
		shop.reads(machines[i], n.ID+"."+domain)
	}

	checkFollowerPod(m)
	checkChanges(t, m, set)
	checkLargerVolumes(t, m, page("Enlarge the volumes"))

	old := secret.Data["tls.crt"]
	m.run(page("Renew the certificates"))
	m.get("secret/"+pod.Volumes[0].Secret.SecretName, &secret)
	require.NotEqual(t, old, secret.Data["tls.crt"])
	require.Equal(t, m.run("cat ca/pods/tls.crt"), strings.TrimSpace(string(secret.Data["tls.crt"])))

	// The new chart brings its version, and the registry stays.
	m.run("helm package --version 99.0.0 --app-version 99.0.0 -d new /usr/share/doc/leasecache/install/chart\n" + upgrade(t, "Kubernetes"))
	var upgraded statefulSet
	m.get("statefulset/leasecache", &upgraded)
	require.Equal(t, "registry.example.com/leasecache:99.0.0", upgraded.Spec.Template.Spec.Containers[0].Image)

	m.run(page("Remove"))
	m.run(page("Without Helm"))
	var plain statefulSet
	m.get("statefulset/leasecache", &plain)
	require.Equal(t, set, plain)
}

func checkChart(t *testing.T, m *machine) {
	const template = "helm template leasecache leasecache-*.tgz "
	const validate = " | kubectl -n cache create --dry-run=server --validate=strict --warnings-as-errors -f -"
	m.run("helm lint --strict leasecache-*.tgz; cp /usr/share/doc/leasecache/install/kubernetes.yaml .")
	_, err := m.try(template + "--set image.tag=" + build.Development + " | diff --ignore-blank-lines - kubernetes.yaml")
	require.NoError(t, err, "run make manifests")

	m.run("kubectl label namespace cache pod-security.kubernetes.io/warn=restricted")
	m.run("cat kubernetes.yaml" + validate)
	m.run(template + `--set-json 'affinity={"podAffinity":{}}' --set 'replicas=5,cpu=500m,storage.className=fast,tlsSecret=own,nodeSelector.a=b' \
		--set 'image.pullSecrets={registry},extraArgs={--lease-only=product:},tolerations[0].operator=Exists'` + validate)
	m.run(template + "--set follower.mapping=tables,follower.mysql=db,follower.databaseCASecret=authority" + validate)
	m.fails("sed s/publishNotReady/publishUnready/ kubernetes.yaml"+validate, "unknown field")
	m.fails("sed /runAsNonRoot/d kubernetes.yaml"+validate, "would violate PodSecurity")
	m.fails(template+"--set memory=4Gi", "not allowed")
}

func (m *machine) get(object string, into any) {
	require.NoError(m.t, json.Unmarshal([]byte(m.run("kubectl -n cache get -o json "+object)), into))
}

// configuredEnv returns Podman's flags for the variables that come from config maps.
func (m *machine) configuredEnv(c container) (flags string) {
	for _, v := range c.Env {
		if from := v.ValueFrom.ConfigMapKeyRef; from.Name != "" {
			var config struct{ Data map[string]string }
			m.get("configmap/"+from.Name, &config)
			flags += quote("--env", v.Name+"="+config.Data[from.Key])
		}
	}
	return flags
}

// checkChanges changes the values of the installed chart.
func checkChanges(t *testing.T, m *machine, before statefulSet) {
	change := func(values string) (set statefulSet) {
		m.run("helm upgrade leasecache ./leasecache-*.tgz -n cache --reuse-values --set " + values)
		m.get("statefulset/leasecache", &set)
		return set
	}
	set := change("replicas=5,updateStrategy=OnDelete")
	require.Equal(t, before.Spec.Template, set.Spec.Template, "no pod must restart")
	require.Equal(t, "OnDelete", set.Spec.UpdateStrategy.Type)
	set = change("updateStrategy=RollingUpdate,zones=true")
	require.Equal(t, "RollingUpdate", set.Spec.UpdateStrategy.Type)
	require.Contains(t, set.Spec.Template.Spec.Containers[0].Args, "--zone=$(POD_ZONE)")
}

// checkLargerVolumes plays the controllers that bind claims and that orphan pods.
func checkLargerVolumes(t *testing.T, m *machine, steps string) {
	m.run(`kubectl create -f - <<<'{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "growing"},
			"provisioner": "example.com/none", "allowVolumeExpansion": true}'
		for claim in data-leasecache-{0,1,2}; do
			kubectl -n cache create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "'$claim'"},
				"spec": {"accessModes": ["ReadWriteOnce"], "storageClassName": "growing", "resources": {"requests": {"storage": "2Gi"}}}}'
			kubectl -n cache patch pvc $claim --subresource=status -p '{"status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}}'
		done`)
	m.fails("helm upgrade leasecache ./leasecache-*.tgz -n cache --reset-then-reuse-values --set storage.size=6Gi", "Forbidden")
	m.run(`(kubectl -n cache wait statefulset/leasecache --for='jsonpath={.metadata.finalizers[0]}=orphan' --timeout=60s
		kubectl -n cache patch statefulset leasecache --type=merge -p '{"metadata": {"finalizers": null}}') &
		` + steps + "wait $!")
	const size = ".spec.resources.requests.storage}'"
	require.Equal(t, "6Gi 6Gi 6Gi", m.run("kubectl -n cache get pvc -o 'jsonpath={.items[*]"+size))
	require.Equal(t, "6Gi", m.run("kubectl -n cache get statefulset/leasecache -o 'jsonpath={.spec.volumeClaimTemplates[0]"+size))
}

// runPod gives the pod the machine's network, and volumes that belong to root and to the pod's fsGroup.
func (m *machine) runPod(pod podSpec, name string, secret map[string][]byte, env string) {
	c, ids, volume := pod.Containers[0], pod.SecurityContext, pod.Volumes[0]
	for file, content := range secret {
		m.write("/srv/"+volume.Name+"/"+file, string(content))
	}
	m.run(fmt.Sprintf("sudo install -d -m 2775 /srv/data; sudo chgrp -R %d /srv; sudo chmod %o /srv/%s/*", ids.FSGroup, volume.Secret.DefaultMode, volume.Name))
	m.run("sudo podman load -q -i leasecache_*_image_$(dpkg --print-architecture).tar; sudo podman tag {localhost,registry.example.com}/leasecache:" + version(m.t))

	run := fmt.Sprintf("sudo podman run -d --name leasecache --pull never --network host --read-only --read-only-tmpfs=false --cap-drop ALL --user %d:%d",
		ids.RunAsUser, ids.RunAsGroup)
	for _, mount := range c.VolumeMounts {
		run += " -v /srv/" + mount.Name + ":" + mount.MountPath
	}
	run += env + quote(c.Image) + quote(c.Args...)
	fields := map[string]string{"metadata.name": name, "metadata.namespace": "cache"}
	for _, v := range c.Env {
		run = strings.ReplaceAll(run, "$("+v.Name+")", fields[v.ValueFrom.FieldRef.FieldPath])
	}
	m.run(run)
}

// probe returns a command that asks as the kubelet does: at the pod's address, without a check of the certificate.
func (c container) probe(m *machine, p probe) string {
	ports := map[string]int{}
	for _, port := range c.Ports {
		ports[port.Name] = port.ContainerPort
	}
	return fmt.Sprintf("curl -fsSk %s://%s:%d%s", p.HTTPGet.Scheme, m.addr, ports[p.HTTPGet.Port], p.HTTPGet.Path)
}

// The parts of Kubernetes' objects that the test reads.
type (
	service struct {
		Spec struct {
			ClusterIP                string
			PublishNotReadyAddresses bool
			Selector                 map[string]string
		}
	}
	statefulSet struct {
		Spec struct {
			Replicas                         int
			ServiceName, PodManagementPolicy string
			UpdateStrategy                   struct{ Type string }
			Template                         struct {
				Metadata struct{ Labels map[string]string }
				Spec     podSpec
			}
		}
	}
	podSpec struct {
		SecurityContext struct{ RunAsUser, RunAsGroup, FSGroup int }
		Containers      []container
		Volumes         []struct {
			Name   string
			Secret struct {
				SecretName  string
				DefaultMode int
			}
		}
	}
	container struct {
		Image string
		Args  []string
		Env   []struct {
			Name      string
			ValueFrom struct {
				FieldRef        struct{ FieldPath string }
				ConfigMapKeyRef struct{ Name, Key string }
			}
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		VolumeMounts []struct{ Name, MountPath string }

		StartupProbe, LivenessProbe, ReadinessProbe probe
	}
	probe struct {
		HTTPGet struct{ Scheme, Port, Path string }
	}
)

func TestChartWarnsOfASmallVolume(t *testing.T) {
	helm := tool(t, "helm")
	for setting, warns := range map[string]bool{"memoryMiB=1024": false, "storage.size=1.5Gi": false, "memoryMiB=8192": true, "storage.size=500M": true} {
		out, err := exec.Command(helm, "install", "cache", repository+"docs/install/chart", "--dry-run=client", "--set", setting).CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, warns, strings.Contains(string(out), "is too small for memoryMiB"), setting)
	}
}

func TestChartGivesTheFollowerTheAuthorityOfItsDatabase(t *testing.T) {
	install := func(values string) string {
		args := []string{"install", "cache", repository + "docs/install/chart", "--dry-run=client", "--set", "follower.mapping=tables," + values}
		out, err := exec.Command(tool(t, "helm"), args...).CombinedOutput()
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	for dsn, verifies := range map[string]bool{
		"postgres=postgres://db/shop?sslmode=verify-full": true,
		"postgres=postgres://db/shop?sslrootcert=system":  true,
		"mysql=follower@tcp(db)/shop?tls=true":            true,
		"postgres=postgres://db/shop":                     false,
		"mysql=follower@tcp(db)/shop?tls=skip-verify":     false,
	} {
		out := install("follower.databaseCASecret=authority,follower." + dsn)
		require.Contains(t, out, "{name: SSL_CERT_FILE, value: /config/database-ca.crt}")
		require.Regexp(t, `name: "authority"\s+items: \[{key: ca.crt, path: database-ca.crt}\]`, out)
		require.Equal(t, verifies, !strings.Contains(out, "WARNING"), dsn)
	}
	out := install("follower.postgres=postgres://db/shop,follower.databaseCASecret=null")
	require.NotContains(t, out, "database-ca.crt")
	require.NotContains(t, out, "WARNING")
}
