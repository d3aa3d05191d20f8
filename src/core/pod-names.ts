/** Relates the text of a holder's identity to the pod or process behind it. */

const uuidPattern = /[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}/gi;

/** The UUIDs in a text, in lower case. */
export function uuidsIn(text: string): readonly string[] {
  return (text.match(uuidPattern) ?? []).map((each) => each.toLowerCase());
}

const hostAndUuid = new RegExp(`^(.+)_${uuidPattern.source}$`, 'i');

/**
 * The host in an identity of the form `HOST_UUID`, or null. Such an identity always belongs to one process.
 * SOURCE: https://github.com/kubernetes-sigs/controller-runtime/blob/main/pkg/leaderelection/leader_election.go
 */
export function hostOf(holder: string): string | null {
  return hostAndUuid.exec(holder)?.[1] ?? null;
}

/** LIMIT: a host name has at most 63 characters, so a process sees a longer pod name truncated. */
export function hostNameOf(podName: string): string {
  return podName.slice(0, 63);
}

/** Whether an identity contains a pod's name with no letter or digit next to it: `web-1` is in `web-1.shop.svc`, but not in `web-10`. */
export function hasPodName(holder: string, podName: string): boolean {
  // `indexOf` always finds an empty string, so the loop below would never end.
  if (podName === '') return false;
  const name = hostNameOf(podName);
  const isInWord = (character: string | undefined): boolean => /^[a-z0-9]$/i.test(character ?? '');
  for (let at = holder.indexOf(name); at !== -1; at = holder.indexOf(name, at + 1))
    if (!isInWord(holder[at - 1]) && !isInWord(holder[at + name.length])) return true;
  return false;
}
