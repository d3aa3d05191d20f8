/** Errors that are shown to users. A decision never throws, and a rejection is not an error. */

/** Success, failure, or wrong usage. */
export type ExitCode = 0 | 1 | 2;

/** Every kind of failure, with the exit code it ends the command with. */
const exitCodes = {
  /** A flag, variable or argument that cannot be used as given. */
  UsageInvalid: 2,
  /** No kubeconfig, or none that can be read. */
  KubeconfigMissing: 2,
  /** A kubeconfig whose user authenticates in a way that is not supported. */
  KubeconfigUnsupported: 2,
  /** The API server does not answer. */
  ClusterUnreachable: 1,
  /** The API server rejects what lockwarden needs: RBAC is too narrow. */
  PermissionMissing: 1,
  /** Another installation of lockwarden protects the cluster already. */
  AlreadyGuarded: 1,
  /** The address or port to listen on is in use or not permitted. */
  ListenFailed: 1,
  /** A certificate or key that cannot be served. */
  CertificateInvalid: 1,
  /** A certificate rotation could not be requested, or did not finish in time. */
  RotationFailed: 1,
  /** A program that is needed is not installed, or too old. */
  ToolMissing: 1,
  /** A program that was built or started failed. */
  ToolFailed: 1,
  /** Files could not be read or written. */
  StorageFailed: 1,
  /** A scenario did not have the expected result. */
  ScenarioFailed: 1,
} as const satisfies Record<string, ExitCode>;

/** CamelCase code of a failure, stable across versions. */
export type ErrorCode = keyof typeof exitCodes;

/**
 * A failure with a one-sentence message for the user: lower case, no full stop, user input in backticks, advice at the end. Any other
 * exception is a defect and keeps its stack trace.
 */
export class LockwardenError extends Error {
  override readonly name = 'LockwardenError';
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: { readonly cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

export function usageError(message: string): LockwardenError {
  return new LockwardenError('UsageInvalid', message);
}

export function misusedFlagError(flag: string, advice: string): LockwardenError {
  return usageError(`${flag} cannot be used like this: ${advice}`);
}

/** The exit code for whatever was thrown; 1 for a defect. */
export function exitCodeOf(error: unknown): ExitCode {
  return error instanceof LockwardenError ? exitCodes[error.code] : 1;
}

/** The text of anything that was thrown, for a log line or the inside of a sentence. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of a Node system error (`EADDRINUSE`, `ENOENT`...), or null when it has none. */
export function systemErrorCodeOf(error: unknown): string | null {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : null;
}
