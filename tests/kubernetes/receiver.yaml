# A receiver of three pods behind a Service. Each passes its requests and its readiness probes on to
# the test, at UPSTREAM. There is no preStop hook, so a rollout breaks the requests in flight.
apiVersion: v1
kind: ConfigMap
metadata: {name: receiver}
data:
  nginx.conf: |
    daemon off; master_process off; pid /tmp/pid;
    events {}
    http {
        access_log off; keepalive_timeout 60 60; keepalive_requests 1000000;
        client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp;
        uwsgi_temp_path /tmp; scgi_temp_path /tmp;
        server { listen 8000; location / { proxy_pass http://UPSTREAM; } }
    }
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: receiver}
spec:
  replicas: 3
  selector: {matchLabels: {app: receiver}}
  template:
    metadata: {labels: {app: receiver}}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: nginx
          image: registry.example/nginx:1
          args: [-e, stderr, -c, /config/nginx.conf]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          readinessProbe: {httpGet: {path: /ready, port: 8000}, periodSeconds: 1, timeoutSeconds: 5}
          volumeMounts: [{name: config, mountPath: /config}, {name: tmp, mountPath: /tmp}]
      volumes: [{name: config, configMap: {name: receiver}}, {name: tmp, emptyDir: {}}]
---
apiVersion: v1
kind: Service
metadata: {name: receiver}
spec:
  selector: {app: receiver}
  ports: [{port: 8000}]
