/** Reads and replaces the OIDC tokens of a user in a kubeconfig file, which lockwarden shares with kubectl. */
import { accessSync, constants, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isMap, parseDocument, Scalar, type Document, type YAMLMap } from 'yaml';
import { messageOf, systemErrorCodeOf } from '../../runtime/errors.ts';
import { decodeText } from '../../text/input/decode.ts';
import { asList, fieldsOf, parseJson } from '../../general/json.ts';
import {
  parseOidcSettings,
  kubeconfigEntryName,
  type KubeconfigFile,
  type OidcSettings,
} from './kubeconfig-fields.ts';

export interface UserLocation {
  /** The first kubeconfig file that defines the user. */
  readonly file: string;
  readonly user: string;
}

/** The tokens to store. An empty string leaves the stored token unchanged. */
export type OidcTokens = Readonly<Record<'id-token' | 'refresh-token', string>>;

/** LIMIT: kubectl holds the lock file for a single write, so one that outlasts these attempts was left by a crash. */
const lockAttempts = 40;
const lockPauseMs = 50;

/**
 * Reads the user's OIDC settings, and checks that the file is writable. Call it before a refresh, which invalidates the old refresh token.
 *
 * @throws Error if refreshed tokens could not be written to the file
 */
export function readOidcSettings(place: UserLocation): OidcSettings {
  try {
    if (!statSync(place.file).isFile()) throw new Error('it is a pipe');
    accessSync(place.file, constants.W_OK);
    const { document, settings } = open(place);
    return parseOidcSettings(settings.toJS(document));
  } catch (cause) {
    throw new Error(`its OIDC token has expired, and ${unstorable(place, cause)}`, { cause });
  }
}

/**
 * Writes new tokens to the user's entry. Like kubectl, it overwrites the file in place, which keeps symlinks and permissions. YAML comments
 * are kept too.
 *
 * @throws Error
 */
export async function storeTokens(place: UserLocation, tokens: OidcTokens): Promise<void> {
  const unlock = await lock(place.file);
  try {
    const { document, settings, isJson } = open(place);
    for (const [key, token] of Object.entries(tokens))
      if (token !== '') settings.set(key, Object.assign(new Scalar(token), { type: Scalar.QUOTE_DOUBLE }));
    const json = (): string => `${JSON.stringify(document.toJS(), null, 2)}\n`;
    writeFileSync(place.file, isJson ? json() : document.toString({ lineWidth: 0, indentSeq: false }));
  } catch (cause) {
    throw new Error(unstorable(place, cause), { cause });
  } finally {
    unlock();
  }
}

function open({ file, user }: UserLocation): {
  document: Document;
  settings: YAMLMap;
  isJson: boolean;
} {
  const text = decodeText(readFileSync(file));
  const isJson = parseJson(text) !== undefined;
  // `failsafe` reads every value as a string, so each is written back exactly as it was spelled.
  const document = parseDocument(text, { schema: isJson ? 'json' : 'failsafe', uniqueKeys: false });
  const content: KubeconfigFile = fieldsOf(document.toJS());
  const index = asList(content.users).findIndex((each) => kubeconfigEntryName(each) === user);
  const settings = document.getIn(['users', index, 'user', 'auth-provider', 'config']);
  if (document.errors.length > 0 || !isMap(settings)) throw new Error('the user is not written out there');
  return { document, settings, isJson };
}

function unstorable({ file }: UserLocation, cause: unknown): string {
  return `a new token cannot be stored in \`${file}\` (${systemErrorCodeOf(cause) ?? messageOf(cause)})`;
}

/**
 * Tries to create kubectl's lock file, and resolves to a function that removes it. If that fails, the caller writes anyway, because a lost
 * refresh token would log the user out.
 * SOURCE: https://github.com/kubernetes/client-go/blob/v0.38.0/tools/clientcmd/loader.go (lockFile)
 */
async function lock(file: string): Promise<() => void> {
  const path = `${file}.lock`;
  for (let attempt = 0; attempt < lockAttempts; attempt += 1) {
    try {
      writeFileSync(path, '', { flag: 'wx' });
      return () => rmSync(path, { force: true });
    } catch (error) {
      if (systemErrorCodeOf(error) !== 'EEXIST') break;
      await delay(lockPauseMs);
    }
  }
  return () => undefined;
}
