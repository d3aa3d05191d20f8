/**
 * Implements a kubeconfig's `oidc` auth provider. That of client-node cannot refresh a token and stores nothing. Its dependency
 * openid-client also rejects providers that kubectl accepts, such as those whose metadata names another issuer.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.38.0/plugin/pkg/client/auth/oidc/oidc.go
 */
import * as http from 'node:http';
import * as https from 'node:https';
import { text } from 'node:stream/consumers';
import { decodeJwt } from 'jose/jwt/decode';
import { systemClock } from '../../runtime/clock.ts';
import { networkMessageOf, redactUrlCredentials, throughProxy } from '../errors.ts';
import { parseJson, stringFieldsOf } from '../../general/json.ts';
import { readOidcSettings, storeTokens, type UserLocation, type OidcTokens } from './stored-login.ts';
import type { OidcSettings } from './kubeconfig-fields.ts';

export interface OidcLogin {
  readonly place: UserLocation;
  /** The provider's settings, as they were when the kubeconfig was loaded. */
  readonly settings: OidcSettings;
  /** Chooses the CA and the proxy for a request to the provider. */
  readonly routeTo: (url: URL, settings: OidcSettings, signal: AbortSignal) => Promise<Route>;
}

type Route = https.RequestOptions & { readonly proxyUrl: string | undefined };

const answerKeys = ['token_endpoint', 'id_token', 'refresh_token', 'error', 'error_description'] as const;

interface Answer {
  readonly status: number;
  readonly location: string | undefined;
  readonly body: Readonly<Record<(typeof answerKeys)[number], string>>;
}

/** Sends a request to the provider: a GET, or with `post` a POST of that form. */
type Ask = (url: URL, post?: { form: Record<string, string>; auth?: string }) => Promise<Answer>;

/** LIMIT: as in kubectl, a token is refreshed this long before it expires, so that it does not expire in flight. */
const marginMs = 10_000;
/** LIMIT: long, because the provider may have replaced the refresh token even if its answer is lost. */
const answerMs = 60_000;
/** LIMIT: as in kubectl. */
const redirectsMax = 10;

const clock = systemClock();
/**
 * Each user's refreshed ID token, or the refresh in flight. The whole process shares it, because many providers accept a refresh token only
 * once.
 */
const tokens = new Map<string, Promise<string>>();

/**
 * Returns the user's ID token. If that is about to expire, it first refreshes it, and stores the new tokens in the kubeconfig.
 *
 * @throws Error with one sentence for the user
 */
export async function getIdToken(login: OidcLogin): Promise<string> {
  const key = JSON.stringify(login.place);
  const cached = tokens.get(key);
  const token = cached === undefined ? login.settings['id-token'] : await cached;
  if (isFresh(token)) return token;
  const running = tokens.get(key);
  if (running !== undefined && running !== cached) return running;
  const refreshing = refresh(login);
  tokens.set(key, refreshing);
  return refreshing.catch((error: unknown) => {
    tokens.delete(key);
    throw error;
  });
}

function isFresh(token: string): boolean {
  try {
    return Number(decodeJwt(token).exp) * 1000 > clock.wallMs() + marginMs;
  } catch {
    // A missing or undecodable token is refreshed.
    return false;
  }
}

async function refresh({ place, routeTo }: OidcLogin): Promise<string> {
  // Read the file again, because kubectl may have used up the refresh token since it was loaded.
  const settings = readOidcSettings(place);
  if (isFresh(settings['id-token'])) return settings['id-token'];
  for (const key of ['refresh-token', 'idp-issuer-url', 'client-id'] as const)
    if (settings[key] === '')
      throw new Error(`its OIDC token has expired, and it has no \`${key}\`; log in again`);
  const ask: Ask = async (url, post) => {
    const signal = AbortSignal.timeout(answerMs);
    return send(url, await routeTo(url, settings, signal), signal, post);
  };
  const fresh = await exchange(await tokenEndpoint(settings['idp-issuer-url'], ask), settings, ask);
  // Store a new refresh token even without an ID token, because the old one may be invalid.
  await storeTokens(place, fresh);
  if (fresh['id-token'] === '')
    throw new Error('the OIDC provider sent no ID token; log in again with the scope `openid`');
  return fresh['id-token'];
}

async function tokenEndpoint(issuer: string, ask: Ask): Promise<URL> {
  let url = URL.parse(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
  for (let redirects = 0; url !== null && redirects <= redirectsMax; redirects += 1) {
    const { location, body } = await ask(url);
    const endpoint = URL.parse(body.token_endpoint);
    if (endpoint !== null) return endpoint;
    url = location === undefined ? null : URL.parse(location, url.href);
  }
  throw new Error(`\`${redactUrlCredentials(issuer)}\` names no token endpoint; check \`idp-issuer-url\``);
}

/**
 * Exchanges the refresh token for new tokens. Providers want the client secret either in the Authorization header or in the form, so both
 * are tried in that order, as in kubectl.
 */
async function exchange(endpoint: URL, settings: OidcSettings, ask: Ask): Promise<OidcTokens> {
  const id = settings['client-id'];
  const secret = settings['client-secret'];
  const form = { grant_type: 'refresh_token', refresh_token: settings['refresh-token'] };
  const first = await ask(endpoint, { form, auth: [id, secret].map(encodeURIComponent).join(':') });
  const client = { client_id: id, ...(secret !== '' && { client_secret: secret }) };
  const { status, body } = isGranted(first) ? first : await ask(endpoint, { form: { ...form, ...client } });
  if (isGranted({ status, body })) return { 'id-token': body.id_token, 'refresh-token': body.refresh_token };
  const why = [first.body, body].map((each) => each.error_description || each.error);
  const reasons = [...new Set(why)].filter((each) => each !== '').join(', ') || `status ${status}`;
  const advice = status >= 500 ? 'try again later' : 'log in again';
  throw new Error(
    `the OIDC provider did not refresh the token (${reasons.replaceAll(/\s+/g, ' ')}); ${advice}`,
  );
}

function isGranted({ status, body }: Omit<Answer, 'location'>): boolean {
  return status >= 200 && status < 300 && body.error === '';
}

async function send(
  url: URL,
  { proxyUrl, ...route }: Route,
  signal: AbortSignal,
  post: Parameters<Ask>[1],
): Promise<Answer> {
  const headers = {
    accept: 'application/json',
    'user-agent': 'lockwarden',
    ...(post !== undefined && { 'content-type': 'application/x-www-form-urlencoded' }),
  };
  const options = {
    ...route,
    method: post === undefined ? 'GET' : 'POST',
    auth: post?.auth,
    headers,
    signal,
  };
  try {
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      (url.protocol === 'http:' ? http : https)
        .request(url, options, resolve)
        .on('error', reject)
        .end(new URLSearchParams(post?.form).toString());
    });
    const body = stringFieldsOf(parseJson(await text(response)), answerKeys);
    return { status: response.statusCode ?? 0, location: response.headers.location, body };
  } catch (cause) {
    const why = signal.aborted ? `it did not answer within ${answerMs} ms` : networkMessageOf(cause);
    throw new Error(
      `the OIDC provider at \`${url.origin}\` cannot be reached${throughProxy(proxyUrl)}: ${why}`,
      { cause },
    );
  }
}
