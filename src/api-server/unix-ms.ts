/** A time that the API server has written, in Unix milliseconds. Null if it is unset. */
export function timestampToUnixMs(time: string | null | undefined): number | null {
  const ms = Date.parse(time ?? '');
  return Number.isNaN(ms) ? null : ms;
}
