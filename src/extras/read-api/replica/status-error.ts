/** Error responses in the API server's format, so that Kubernetes clients understand them. */

/**
 * An error that is sent to the caller as a `Status`.
 * INVARIANT: the message reveals only what the caller sent or is allowed to know.
 */
export class StatusError extends Error {
  override readonly name = 'Rejection';
  readonly code: number;
  readonly reason: string;
  readonly retryAfterSeconds: number | null;

  constructor(code: number, reason: string, message: string) {
    super(message);
    this.code = code;
    this.reason = reason;
    this.retryAfterSeconds = code === 429 || code === 503 ? 1 : null;
  }

  /** SOURCE: https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/status/ */
  toStatus(): object {
    const { code, reason, message, retryAfterSeconds } = this;
    const details = retryAfterSeconds === null ? undefined : { retryAfterSeconds };
    return {
      kind: 'Status',
      apiVersion: 'v1',
      metadata: {},
      status: 'Failure',
      message,
      reason,
      details,
      code,
    };
  }
}

/** The error for every failed authentication. All get the same message, so that an attacker cannot learn which check failed. */
export const unauthorizedError = new StatusError(
  401,
  'Unauthorized',
  'give a ServiceAccount’s token for the audience `lockwarden-review` as `Authorization: Bearer TOKEN`',
);

/** The error for a request that cannot be checked with the API server. INVARIANT: such a request is never served. */
export const unavailableError = new StatusError(
  503,
  'ServiceUnavailable',
  'the API server could not be asked who you are or what you may see',
);

export const overloadedError = new StatusError(503, 'ServiceUnavailable', 'too many requests at once');
export const tooManyRequestsError = new StatusError(429, 'TooManyRequests', 'too many requests at once');
