/**
 * Checks a token locally before the TokenReview: its format, issuer, audience, validity period and signature. jose does the cryptography. A
 * token that passes may still be revoked. A token that fails costs no TokenReview.
 */
import { decodeJwt, decodeProtectedHeader, errors, jwtVerify, type JWTVerifyGetKey } from 'jose';
import { readApiAudience } from '../../stored/names.ts';

/** The cluster's token issuer and its public keys. */
export interface IssuerKeys {
  readonly issuer: string;
  readonly find: JWTVerifyGetKey;
}

/** Why a token fails the local check. `unknownKey`: its key may be newer than the cached keys. */
export type TokenRejectionReason =
  'malformed' | 'issuer' | 'audience' | 'expired' | 'notYetValid' | 'unknownKey' | 'signature';

/**
 * The algorithms that sign tokens. INVARIANT: asymmetric only; `none`, or an HMAC with a public key for its secret, is no signature.
 * SOURCE: https://github.com/kubernetes/kubernetes/blob/v1.36.3/pkg/serviceaccount/jwt.go (signerFromRSAPrivateKey, signerFromECDSAPrivateKey)
 */
const algorithms: readonly string[] = ['RS256', 'ES256', 'ES384', 'ES512'];
/**
 * LIMIT: the API server's clock is known to within a second or two, and stamps tokens in whole seconds. The API server has the last word.
 */
const toleranceSeconds = 5;

/** A compact JWS: three non-empty parts in base64url. */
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

/** Verifies a token that passed `hasTokenShape`, at the API server's time `nowMs`. Resolves to its expiry time or its fault. */
export async function verifyToken(
  token: string,
  keys: IssuerKeys,
  nowMs: number,
): Promise<number | TokenRejectionReason> {
  const { issuer, find } = keys;
  // INVARIANT: unverified claims can only reject a token, never accept it. This saves the signature check, and keeps tokens for other
  // services from triggering a key refresh.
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
  // INVARIANT: any other error also leaves the token unverified.
  return 'signature';
}
