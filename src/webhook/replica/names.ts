/** Names by which replicas and commands find lockwarden's own objects. */

export const ownElectionLeaseName = 'lockwarden';

/** The stand-in's admission policies: `locks` rejects thefts, and `heartbeat` protects the heartbeat. */
export const standInPolicyNames = {
  locks: 'lockwarden-switch',
  heartbeat: 'lockwarden-guard',
} as const;

/** The names of the stand-in's bindings, by the name of the policy that each binds. */
export const confiningBindingNames: Readonly<Record<string, string>> = {
  [standInPolicyNames.locks]: 'lockwarden-stand-in',
  [standInPolicyNames.heartbeat]: 'lockwarden-heartbeat',
};

/** The ConfigMaps in which replicas store their reports. */
export const lockoutsConfigMapName = 'lockwarden-lockouts';
export const bypassesConfigMapName = 'lockwarden-bypasses';
export const summaryConfigMapName = 'lockwarden-summary';

/** The ConfigMap whose existence says that the cluster has enforced. */
export const enforcedConfigMapName = 'lockwarden-enforced';

/** The ConfigMap with the CA bundle for the readers of the read API. */
export const caConfigMapName = 'lockwarden-ca';

/** The ConfigMap with the webhook configuration, without its key. */
export const webhookCopyConfigMapName = 'lockwarden-webhook';

/** All lockwarden manifests put these labels on the replicas' pods. */
export const replicaSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';

/** The read API, from which commands fetch a replica's recent rejections and other records. */
export const readApiRoot = '/apis/review/v1';

/** The audience of tokens for the read API. Tokens for another audience are invalid there, and these are invalid elsewhere. */
export const readApiAudience = 'lockwarden-review';
