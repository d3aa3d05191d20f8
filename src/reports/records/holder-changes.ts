/** The Events that replicas record about changes of holder. The commands read them, because one look at a lock shows only its present holder. */

export const lockFlappingEventReason = 'LockFlapping';

export const twoWorkloadsOneLockEventReason = 'TwoWorkloads';
/** Names the pod that held the lock before the other workload took it, as `NAMESPACE/NAME`. */
export const formerHolderPodAnnotation = 'lockwarden.dev/former-pod';
