/**
 * Types for the kubeconfig fields that lockwarden reads. Contexts, clusters and users are passed on unchanged, because client-node and exec
 * plugins read their other fields. Only the `exec` and OIDC settings, which lockwarden handles itself, are validated here.
 * SOURCE: https://kubernetes.io/docs/reference/config-api/kubeconfig.v1/
 */
import { asList, stringFieldsOf, type Unchecked } from '../../general/json.ts';

export type KubeconfigFile = Unchecked<
  Record<'current-context' | 'contexts' | 'clusters' | 'users', unknown>
>;

export type ContextEntry = Unchecked<Record<'cluster' | 'user', string>>;

export type ClusterEntry = Unchecked<{
  server: string;
  'certificate-authority': string;
  'certificate-authority-data': string;
  'insecure-skip-tls-verify': boolean;
  'proxy-url': string;
  extensions: readonly unknown[];
}>;

export type UserEntry = Unchecked<{
  token: string;
  tokenFile: string;
  username: string;
  'client-certificate': string;
  'client-certificate-data': string;
  exec: ExecConfig;
  'auth-provider': { name: string; config: unknown };
  as: string;
  'as-uid': string;
  'as-groups': readonly string[];
  'as-user-extra': Record<string, readonly string[]>;
}>;

/** The `name` of a context, cluster or user entry; empty if it has none. */
export function kubeconfigEntryName(item: unknown): string {
  return stringFieldsOf(item, ['name']).name;
}

/** The `exec` section of a user, which says how to run its credential plugin. */
export interface ExecConfig {
  readonly apiVersion: string;
  readonly command: string;
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value: string }[];
  readonly installHint: string;
  readonly interactiveMode: string;
  readonly provideClusterInfo: boolean;
}

export function parseExecConfig(exec: Unchecked<ExecConfig>): ExecConfig {
  return {
    ...stringFieldsOf(exec, ['apiVersion', 'command', 'installHint', 'interactiveMode']),
    args: asList(exec.args).map(String),
    env: asList(exec.env).map((each) => stringFieldsOf(each, ['name', 'value'])),
    provideClusterInfo: exec.provideClusterInfo === true,
  };
}

const oidcKeys = [
  'id-token',
  'refresh-token',
  'client-id',
  'client-secret',
  'idp-issuer-url',
  'idp-certificate-authority',
  'idp-certificate-authority-data',
] as const;

/** The `config` of an `oidc` auth provider. A missing setting is an empty string. */
export type OidcSettings = Readonly<Record<(typeof oidcKeys)[number], string>>;

export function parseOidcSettings(config: unknown): OidcSettings {
  return stringFieldsOf(config, oidcKeys);
}
