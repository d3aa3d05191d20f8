/**
 * The errors that lockwarden's commands show to users, and their exit codes. The rejection of a write is not such an error: admission
 * decisions are returned as values, and never thrown.
 */

type ExitCode = 0 | 1 | 2;

const exitCodes = {
  UsageInvalid: 2,
  /** No kubeconfig exists, or none can be read. */
  KubeconfigMissing: 2,
  KubeconfigUnsupported: 2,
  ClusterUnreachable: 1,
  /** RBAC forbids a request that lockwarden needs. */
  PermissionMissing: 1,
  /** Another installation of lockwarden already protects the cluster. */
  AlreadyGuarded: 1,
  ListenFailed: 1,
  /** A TLS certificate or key is missing or invalid, or does not fit the requested rotation step. */
  CertificateInvalid: 1,
  /** A certificate rotation could not be requested, or did not finish in time. */
  RotationFailed: 1,
  /** An external program that the command needs is not installed, or is too old. */
  ToolMissing: 1,
  ToolFailed: 1,
  /** Local files could not be read or written. */
  StorageFailed: 1,
  ScenarioFailed: 1,
} as const satisfies Record<string, ExitCode>;

/** The kind of an expected error. The codes are stable across versions. */
type ErrorCode = keyof typeof exitCodes;

/**
 * An expected error, with a one-sentence message for the user: lower case, no full stop, user input in backticks, advice at the end. The
 * CLI converts a `KubeError` into one. Any other exception is a bug, and keeps its stack trace.
 */
export class LockwardenError extends Error {
  override readonly name = 'LockwardenError';
  readonly code: ErrorCode;

  constructor(code: ErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

export function usageError(message: string): LockwardenError {
  return new LockwardenError('UsageInvalid', message);
}

/** Names a flag as the user has set it: by itself, or by its variable. With `value`, a variable is named only if it has that value. */
export type FlagNamer = (flag: string, value?: string) => string;

/** An error that names flags. The code that checks a flag does not know if a variable has set it, so the CLI words the error again. */
export class FlagError extends LockwardenError {
  readonly wording: (nameOf: FlagNamer) => string;

  constructor(code: ErrorCode, wording: FlagError['wording'], options?: ErrorOptions) {
    super(
      code,
      wording((flag) => flag),
      options,
    );
    this.wording = wording;
  }
}

export function invalidFlagError(flag: string, value: string, advice: string): FlagError {
  return new FlagError(
    'UsageInvalid',
    (nameOf) => `${nameOf(flag, value)} does not take \`${value}\`: ${advice}`,
  );
}

export function misusedFlagError(flag: string, advice: string): FlagError {
  return new FlagError('UsageInvalid', (nameOf) => `${nameOf(flag)} cannot be used like this: ${advice}`);
}

export function exitCodeOf(error: unknown): ExitCode {
  return error instanceof LockwardenError ? exitCodes[error.code] : 1;
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** The `code` of a Node system error, such as `ENOENT`. */
export function systemErrorCodeOf(error: unknown): string | null {
  return error instanceof Error && 'code' in error && typeof error.code === 'string' ? error.code : null;
}
