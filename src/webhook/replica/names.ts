/** Names by which replicas and commands find lockwarden's own objects. */

/** The name of the leader election among lockwarden's own replicas, and of its Lease. */
export const ownElectionLeaseName = 'lockwarden';

/** The stand-in's admission policies and bindings: `locks` rejects thefts, and `heartbeat` protects the heartbeat. */
export const standInAdmissionPolicyNames = {
  locks: 'lockwarden-switch',
  heartbeat: 'lockwarden-guard',
} as const;

/** The ConfigMaps in which replicas store their reports. */
export const lockoutsConfigMapName = 'lockwarden-lockouts';
export const webhookBypassesConfigMapName = 'lockwarden-bypasses';
export const summaryConfigMapName = 'lockwarden-summary';

/** The label selector for lockwarden's webhook pods. All lockwarden manifests put these labels on their pods. */
export const replicaSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';

/** The base path of the read-only HTTP API from which the CLI fetches a replica's recent rejections and other records. */
export const readApiRoot = '/apis/review/v1';

/** The audience of tokens for lockwarden's read-only HTTP API. Other tokens are invalid there, and these are invalid elsewhere. */
export const readApiAudience = 'lockwarden-review';
