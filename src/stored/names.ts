/** Names by which replicas and commands find lockwarden's own objects. */

/** Name of the election, and of its Lease in lockwarden's namespace. */
export const ownElectionLeaseName = 'lockwarden';

/** The labels that all lockwarden manifests put on their pods. */
export const replicaSelector = 'app.kubernetes.io/name=lockwarden,app.kubernetes.io/component=webhook';

/** The base path of the read API. */
export const readApiRoot = '/apis/review/v1';

/** The audience of tokens for the read API. Tokens for the API server or other services are invalid there, and the reverse. */
export const readApiAudience = 'lockwarden-review';
