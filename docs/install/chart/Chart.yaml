apiVersion: v2
name: leasecache
description: A cache server that stays coherent with a database
# `make package` sets both versions.
version: 0.0.0
appVersion: "0.0.0"
kubeVersion: ">=1.27.0-0"
