/** Checks a bearer token locally. One that fails costs no TokenReview. One that passes still needs it, because it may have been revoked. */
import { decodeJwt, decodeProtectedHeader, errors, jwtVerify, type JWTVerifyGetKey } from 'jose';
import { readApiAudience } from '../../../webhook/replica/names.ts';

/** The cluster's issuer of tokens, and the lookup of its public keys. */
export interface IssuerKeys {
  readonly issuer: string;
  readonly find: JWTVerifyGetKey;
}

/** Why a token failed the local check. `unknownKey`: the token's signing key may be newer than the cached keys. */
export type TokenRejectionReason =
  | 'malformed'
  | 'issuer'
  | 'audience'
  | 'expired'
  | 'notYetValid'
  | 'unknownKey'
  | 'signature';

/**
 * The JWT algorithms with which API servers sign tokens. INVARIANT: only asymmetric algorithms are accepted. Anybody can forge a token with
 * `none`, or with an HMAC whose secret is the public key.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/serviceaccount/jwt.go (signerFromRSAPrivateKey,
 * signerFromECDSAPrivateKey)
 */
const algorithms: readonly string[] = ['RS256', 'ES256', 'ES384', 'ES512'];
/**
 * LIMIT: the API server's time is known only to within a second or two, and tokens carry whole seconds. The TokenReview makes the final
 * decision.
 */
const toleranceSeconds = 5;

const compact = /^[\w-]+\.[\w-]+\.[\w-]+$/;

export function isWellFormedJwt(token: string, lengthMax: number): boolean {
  if (token.length > lengthMax || !compact.test(token)) return false;
  try {
    const { alg = '' } = decodeProtectedHeader(token);
    decodeJwt(token);
    return algorithms.includes(alg);
  } catch {
    return false;
  }
}

/**
 * Verifies the signature and the claims of a token that passed `isWellFormedJwt`. `nowMs` is the API server's time. Resolves to the expiry
 * in Unix milliseconds, or to why the token is invalid.
 */
export async function verifyToken(
  token: string,
  keys: IssuerKeys,
  nowMs: number,
): Promise<number | TokenRejectionReason> {
  const { issuer, find } = keys;
  // Checking these first saves the signature check, and keeps tokens for other services from triggering a key refresh. INVARIANT: these
  // unverified claims can only reject a token, never accept it.
  const { iss, aud } = decodeJwt(token);
  if (iss !== issuer) return 'issuer';
  if (![aud].flat().includes(readApiAudience)) return 'audience';
  try {
    const { payload } = await jwtVerify(token, find, {
      issuer,
      audience: readApiAudience,
      algorithms: [...algorithms],
      requiredClaims: ['exp', 'sub'],
      clockTolerance: toleranceSeconds,
      currentDate: new Date(nowMs),
    });
    return (payload.exp ?? 0) * 1_000;
  } catch (error) {
    return faultOf(error);
  }
}

function faultOf(error: unknown): TokenRejectionReason {
  if (error instanceof errors.JWTExpired) return 'expired';
  if (error instanceof errors.JWKSNoMatchingKey) return 'unknownKey';
  if (error instanceof errors.JWTClaimValidationFailed)
    return error.claim === 'nbf' ? 'notYetValid' : 'malformed';
  if (error instanceof errors.JWTInvalid || error instanceof errors.JWSInvalid) return 'malformed';
  // INVARIANT: an unexpected error also rejects the token.
  return 'signature';
}
