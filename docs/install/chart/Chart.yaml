apiVersion: v2
name: leasecache
description: A cache server that stays coherent with a database
# `make package` sets both versions.
version: 0.18.0-dev
appVersion: "0.18.0-dev"
kubeVersion: ">=1.27.0-0"
