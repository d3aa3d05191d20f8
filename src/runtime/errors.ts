/**
 * The errors that lockwarden's commands show to users, and their exit codes. The rejection of a write is not such an error: admission
 * decisions are returned as values, and never thrown.
 */

/** The exit code of a lockwarden command: 0 for success, 1 for a failure, and 2 for wrong usage. */
export type ExitCode = 0 | 1 | 2;

/** The code of every error that is shown to users, with the exit code that the command then ends with. */
const exitCodes = {
  /** The error that a flag, environment variable or argument cannot be used as given. */
  UsageInvalid: 2,
  /** The error that no kubeconfig exists, or that none can be read. */
  KubeconfigMissing: 2,
  /** The error that the kubeconfig's user authenticates in a way that lockwarden does not support. */
  KubeconfigUnsupported: 2,
  /** The error that the API server does not answer. */
  ClusterUnreachable: 1,
  /** The error that the API server forbids a request which lockwarden needs, because an RBAC permission is missing. */
  PermissionMissing: 1,
  /** The error that another installation of lockwarden already protects the cluster. */
  AlreadyGuarded: 1,
  /** The error that the address or port to listen on is in use or not permitted. */
  ListenFailed: 1,
  /** The error that a TLS certificate or key is invalid and cannot be served. */
  CertificateInvalid: 1,
  /** The error that a certificate rotation could not be requested, or did not finish in time. */
  RotationFailed: 1,
  /** The error that an external program which the command needs is not installed, or is too old. */
  ToolMissing: 1,
  /** The error that an external program which the command built or started has failed. */
  ToolFailed: 1,
  /** The error that local files could not be read or written. */
  StorageFailed: 1,
  /** The error that a test or demo scenario did not have the expected result. */
  ScenarioFailed: 1,
} as const satisfies Record<string, ExitCode>;

/** The CamelCase code of an error that is shown to users, such as `UsageInvalid`. The codes are stable across versions. */
export type ErrorCode = keyof typeof exitCodes;

/**
 * An expected error, with a one-sentence message for the user: lower case, no full stop, user input in backticks, advice at the end. Any
 * other exception is a bug, and keeps its stack trace.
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

/** The process exit code for a thrown value: the exit code of its kind of error, or 1 for an unexpected exception. */
export function exitCodeOf(error: unknown): ExitCode {
  return error instanceof LockwardenError ? exitCodes[error.code] : 1;
}

/** The message of a thrown value, whether or not the value is an `Error`, for use in a log line or inside a sentence. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of a Node system error (`EADDRINUSE`, `ENOENT`...), or null when it has none. */
export function systemErrorCodeOf(error: unknown): string | null {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : null;
}
