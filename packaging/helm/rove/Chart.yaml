apiVersion: v2
name: rove
description: A cluster of the Rove chat server
type: application
version: 0.2.0
appVersion: "0.2.0"
# The pods are numbered from 1, which older versions cannot do.
kubeVersion: ">=1.27.0-0"
