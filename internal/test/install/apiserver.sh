#!/bin/sh
# Starts Kubernetes' API server on a machine of the tests, and configures kubectl and helm for it.
set -eu
mkdir .kube
cd .kube
ssh-keygen -q -t ecdsa -m PEM -N '' -f accounts.key
echo 'test,ops,1,system:masters' >tokens.csv
sudo systemd-run --quiet --same-dir etcd
sudo systemd-run --quiet --same-dir kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --cert-dir=. \
  --token-auth-file=tokens.csv --service-cluster-ip-range=192.0.2.0/24 --service-account-issuer=https://localhost \
  --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key
umask 077
cat >config <<END
current-context: test
contexts: [{name: test, context: {cluster: test, user: ops}}]
clusters: [{name: test, cluster: {server: "https://127.0.0.1:6443", certificate-authority: apiserver.crt}}]
users: [{name: ops, user: {token: test}}]
END
