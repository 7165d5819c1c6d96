# See docs/start/helm.md. Where Bitnami's etcd chart has the same setting, it has the same name here.

# From 1 to 7. A lost volume is replaced without help from 3 on.
replicaCount: 3

image:
  registry: ""
  repository: swiftwater
  # Default: the chart's appVersion.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

nameOverride: ""
fullnameOverride: ""
clusterDomain: cluster.local
# The value of app.kubernetes.io/component in the selector. Set it to "" to take over a release that lacks the label.
selectorComponent: etcd
commonLabels: {}
commonAnnotations: {}

auth:
  rbac:
    # Turns authentication on before any client is served.
    create: true
    # Root's first password, up to 72 bytes. Without either of these, it is generated.
    rootPassword: ""
    existingSecret: ""
    existingSecretPasswordKey: etcd-root-password
    # If root has lost that password, as after a restore: any new text, such as a date, resets it once.
    resetRootPassword: ""
  token:
    # How long a sign-in lasts.
    ttl: 10m
  client:
    # TLS for clients, from existingSecret or certManager.
    secureTransport: false
    existingSecret: ""
    certFilename: cert.pem
    certKeyFilename: key.pem
    # Either of these makes clients show a certificate. The file's default name is ca.crt.
    enableAuthentication: false
    caFilename: ""
    certManager:
      # Such as {kind: ClusterIssuer, name: internal}.
      issuerRef: {}
      extraDnsNames: []
  peer:
    # Mutual TLS among members. Without existingSecret, it derives from a token that Kubernetes generates.
    secureTransport: true
    existingSecret: ""
    certFilename: cert.pem
    certKeyFilename: key.pem
    caFilename: ""

persistence:
  enabled: true
  storageClass: ""
  accessModes: [ReadWriteOnce]
  size: 8Gi
  annotations: {}
  labels: {}
  selector: {}

archive:
  # Either s3://BUCKET/PREFIX, or a claim that all pods can mount.
  url: ""
  existingClaim: ""
  # Restore the cluster from the archive if all volumes are lost. Otherwise the pods wait.
  restore: false
  retention: 7d
  interval: 1s
  # A secret of AWS_* variables. For a web identity, use serviceAccount.annotations instead. For the node's role, add
  # ?credentials=instance to the URL.
  credentialsSecret: ""
  # A proxy for S3 and STS, http://[USER@]HOST:PORT, and a secret whose entry password is that user's.
  proxy: ""
  proxySecret: ""
  # A secret whose entry archive.key encrypts the archive. To stop encrypting, also name a new archive.
  keySecret: ""

# The code that a waiting pod prints, to rebuild the cluster, follow it, or confirm a restore. It is safe to leave set.
recoveryChoice: ""
# Upgrades even if that restarts a pod which the quorum needs while another is down.
allowQuorumLoss: false

autoCompactionMode: ""
autoCompactionRetention: ""
logLevel: info
# ETCD_* and SWIFTWATER_* settings.
extraEnvVars: []
extraVolumes: []
extraVolumeMounts: []
initContainers: []
sidecars: []

service:
  # NodePort and LoadBalancer need client TLS, and either users or client certificates.
  type: ClusterIP
  # Allows them without, as on a private network.
  allowInsecure: false
  clusterIP: ""
  annotations: {}
  loadBalancerSourceRanges: []
  nodePorts: {}

networkPolicy:
  enabled: true
  # If false, clients need the label FULLNAME-client=true, or a rule in extraIngress.
  allowExternal: true
  extraIngress: []

# Default: requests of 100m and 256Mi, and no limits. The store's quota derives from the memory limit.
resources: {}

pdb:
  create: true
  maxUnavailable: 1
  # Replaces maxUnavailable.
  minAvailable: ""

# soft, hard or "": one pod for each node. `affinity` replaces it.
podAntiAffinityPreset: soft
affinity: {}
# Default: spread over zones where possible.
topologySpreadConstraints: []
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

# Both add to the restricted Pod Security profile, which applies even with `enabled: false`.
podSecurityContext:
  enabled: true
  runAsUser: 1001
  runAsGroup: 1001
  fsGroup: 1001
  fsGroupChangePolicy: OnRootMismatch
containerSecurityContext:
  enabled: true

serviceAccount:
  create: true
  name: ""
  annotations: {}

startupProbe: {enabled: true, periodSeconds: 2, failureThreshold: 60}
livenessProbe: {enabled: true, timeoutSeconds: 5, failureThreshold: 6}
readinessProbe: {enabled: true, periodSeconds: 2, timeoutSeconds: 2}

metrics:
  # Adds the prometheus.io annotations. Metrics are always served, on port 2381.
  enabled: false
  podMonitor:
    enabled: false
    namespace: ""
    interval: 30s
    additionalLabels: {}
    relabelings: []
  # Swiftwater's alerts, and yours in `rules`. Needs podMonitor.
  prometheusRule:
    enabled: false
    namespace: ""
    additionalLabels: {}
    rules: []

# The jobs that remove members before their pods go.
preUpgradeJob:
  podAnnotations: {}
  podLabels: {}
