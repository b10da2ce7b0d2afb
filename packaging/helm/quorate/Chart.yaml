apiVersion: v2
name: quorate
description: A coordination service with the protocol of ZooKeeper, gRPC and HTTP
home: https://github.com/quorate/quorate
version: 0.1.8
appVersion: 0.1.8
# The ids of servers come from the label apps.kubernetes.io/pod-index.
kubeVersion: ">=1.28.0-0"
