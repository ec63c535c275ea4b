# Raises a new StatefulSet from one pod to three, and nothing else: it never scales by load,
# and needs no metrics server. `kubectl scale` may choose more pods, or none.
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: postoffice
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: postoffice}
  minReplicas: 3
  maxReplicas: 100
  behavior:
    scaleUp: {selectPolicy: Disabled}
    scaleDown: {selectPolicy: Disabled}
