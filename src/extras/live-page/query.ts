/** The addresses of the live page, and the filters in them. */
import type { LoggedLockName } from '../../inspect/logs/entry.ts';
import { defaultTimeWindow, selectableTimeWindows } from './period.ts';

/** The filters, time window and page number in the page's URL. An invalid window or page number is ignored. */
export interface Query {
  readonly lock: string;
  readonly holder: string;
  readonly problem: string;
  readonly window: string;
  readonly page: number;
}

export function parseQuery(params: URLSearchParams): Query {
  const text = (key: string): string => (params.get(key) ?? '').trim();
  return {
    lock: text('lock').toLowerCase(),
    holder: text('holder').toLowerCase(),
    problem: text('problem'),
    window: Object.hasOwn(selectableTimeWindows, text('for')) ? text('for') : defaultTimeWindow,
    page: Math.max(1, Math.floor(Number(text('page'))) || 1),
  };
}

export function urlOf(path: string, query: Query, more: Readonly<Record<string, string>> = {}): string {
  const { window, page, ...filters } = query;
  const when = window === defaultTimeWindow ? '' : window;
  const all = { ...filters, for: when, page: page === 1 ? '' : String(page), ...more };
  const params = new URLSearchParams(Object.entries(all).filter(([, value]) => value !== '')).toString();
  return params === '' ? path : `${path}?${params}`;
}

/**
 * The relative link from the page at `path` to the list of locks. All links are relative, because every address begins with the page's key.
 */
export function rootFrom(path: string): string {
  const depth = path.split('/').length - 2;
  return depth > 0 ? '../'.repeat(depth) : './';
}

export function pathOf({ lockKind, namespace, name }: LoggedLockName): string {
  return `/${[lockKind.toLowerCase(), namespace, name].map(encodeURIComponent).join('/')}`;
}
