/**
 * Fetches the page every second, and changes only the nodes that differ, so that selected text stays selected. Each page says for how
 * long it is current. If no newer one arrives by then, for whatever reason, its claims are replaced (see claim.ts).
 */

/** @typedef {{ key: string, index: number, path?: string }} Place How to find an element again: see `keyOf`. */
/** @typedef {{ wallMs: number, runningMs: number }} Moment */

/** LIMIT: a page is current for under four seconds, so this lets two fetches fail. */
const pollMs = 1000;
/** LIMIT: longer than the server waits for the cluster. */
const fetchTimeoutMs = 15_000;
/** LIMIT: how often the page's age is checked. A single timer would not do, because timers stand still while the machine sleeps. */
const checkMs = 100;

/** @type {(selector: string, root?: ParentNode) => HTMLElement[]} */
const all = (selector, root = document) => Array.from(root.querySelectorAll(selector));
const form = document.querySelector('form');

// Updates and links may replace the focused element, so it is found again by its key and its place among those with the same key.
/** @param {Element} element */
const keyOf = (element) => `${element.tagName}${element.getAttribute('rel') ?? element.getAttribute('href')}`;
/** @param {string} key */
const withKey = (key) => all('a, summary, h1, [tabindex]').filter((each) => keyOf(each) === key);
/** @param {Element} element */
const placeOf = (element) => ({
  key: keyOf(element),
  index: withKey(keyOf(element)).findIndex((each) => each === element),
});
/** @param {Place} place */
const elementAt = ({ key, index }) => withKey(key)[index] ?? document.querySelector('h1');
/**
 * @param {HTMLElement | null} element
 * @param {boolean} preventScroll
 */
function focusOn(element, preventScroll) {
  if (element?.matches('h1')) element.tabIndex = -1;
  element?.focus({ preventScroll });
}

/** @returns {Place | null} */
function focusedPlace() {
  const { activeElement } = document;
  return activeElement?.closest('#live') ? placeOf(activeElement) : null;
}

/** @returns {Moment} */
const now = () => ({ wallMs: Date.now(), runningMs: performance.now() });

/** When the shown page was asked for, and for how long after that it is current. */
let shown = {
  askedAt: { wallMs: Date.now() - performance.now(), runningMs: 0 },
  currentForMs: Number(document.body.dataset['currentMs']),
};

function expireIfDue() {
  const { askedAt, currentForMs } = shown;
  // The running time may stand still while the machine sleeps, and the wall clock may be set back.
  const ageMs = Math.max(Date.now() - askedAt.wallMs, performance.now() - askedAt.runningMs);
  if (ageMs >= currentForMs) expire();
}

function expire() {
  for (const claim of all('[data-expired]')) {
    claim.innerHTML = claim.dataset['expired'] ?? '';
    delete claim.dataset['expired'];
  }
}

/** The attributes that the user or this script sets, and that an update leaves alone. */
const ownAttributes = ['open', 'tabindex'];

/**
 * Makes the attributes and children of `element` equal to those of `next`, and keeps each node that can stay.
 * @param {Element} element
 * @param {Element} next
 */
function patch(element, next) {
  for (const name of element.getAttributeNames())
    if (!next.hasAttribute(name) && !ownAttributes.includes(name)) element.removeAttribute(name);
  for (const { name, value } of next.attributes)
    if (element.getAttribute(name) !== value) element.setAttribute(name, value);
  const children = Array.from(element.childNodes);
  const wanted = Array.from(next.childNodes);
  for (const surplus of children.slice(wanted.length)) surplus.remove();
  for (const [index, node] of wanted.entries()) {
    const child = children[index];
    if (child === undefined) element.append(node);
    else if (child instanceof Element && node instanceof Element && child.tagName === node.tagName)
      patch(child, node);
    else if (!child.isEqualNode(node)) child.replaceWith(node);
  }
}

/**
 * @param {Document} page
 * @param {Moment} askedAt
 */
function show(page, askedAt) {
  const currentMs = page.body.dataset['currentMs'];
  if (currentMs === undefined || askedAt.runningMs < shown.askedAt.runningMs) return;
  const focused = focusedPlace();
  for (const selector of ['head > title', '#status', '#protection', '#live']) {
    const element = document.querySelector(selector);
    const next = page.querySelector(selector);
    if (element && next) patch(element, next);
  }
  if (focused !== null) focusOn(elementAt(focused), true);
  shown = { askedAt, currentForMs: Number(currentMs) };
  expireIfDue();
}

function showEarlierRun() {
  expire();
  for (const banner of all('#protection'))
    banner.innerHTML =
      '<p class="doubtful"><b>Protection is not known</b> this page is from an earlier run; open the address that lockwarden has printed</p>';
}

async function refresh() {
  const url = location.href;
  const askedAt = now();
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(fetchTimeoutMs) });
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    if (response.status === 403) showEarlierRun();
    else if (url === location.href) show(page, askedAt);
  } catch {
    // The page expires unless a later fetch succeeds.
  }
}

async function poll() {
  const pause = new Promise((resolve) => setTimeout(resolve, pollMs));
  if (!document.hidden) await refresh();
  await pause;
  void poll();
}

document.body.classList.add('live');
expireIfDue();
setInterval(expireIfDue, checkMs);
void poll();
document.addEventListener('visibilitychange', () => {
  expireIfDue();
  if (!document.hidden) void refresh();
});

let debounce = 0;
function filter() {
  clearTimeout(debounce);
  const filled = [...new FormData(form ?? undefined)].flatMap(([key, value]) =>
    typeof value === 'string' && value !== '' ? [[key, value]] : [],
  );
  history.replaceState(null, '', `?${new URLSearchParams(filled).toString()}`);
  return refresh();
}
form?.addEventListener('input', () => {
  clearTimeout(debounce);
  debounce = setTimeout(() => void filter(), 200);
});
form?.addEventListener('submit', (event) => {
  event.preventDefault();
  void filter().then(() => all('.locks a')[0]?.focus());
});

/** Scrolls the list of rejections to where it was on the last page, and then as far as it takes to show the selected one. */
function restoreList() {
  const [list] = all('.rejections ol');
  const [selected] = all('.rejections [aria-current]');
  if (list === undefined || selected === undefined) return;
  const lowest = selected.offsetTop + selected.offsetHeight - list.clientHeight;
  const before = Number(sessionStorage.getItem('listTop'));
  list.scrollTop = Math.min(Math.max(before, lowest), selected.offsetTop);
}
restoreList();
addEventListener('pagehide', () =>
  sessionStorage.setItem('listTop', String(all('.rejections ol')[0]?.scrollTop ?? 0)),
);

document.addEventListener('click', (event) => {
  const link = /** @type {Element} */ (event.target).closest('a');
  // Back returns to this entry of the history, and then focuses the link by which it was left.
  if (link !== null) history.replaceState(placeOf(link), '');
  // A click without a count comes from the keyboard.
  if (link === null || event.detail > 0) return;
  sessionStorage.setItem('left', JSON.stringify({ ...placeOf(link), path: location.pathname }));
  // A link to a fragment of this page loads nothing, but takes the focus away.
  setTimeout(() => focusOn(link, true));
});
// After a navigation, focuses the link that was followed, or the row of the lock whose page was left.
addEventListener('pageshow', () => {
  /** @type {unknown} */
  const stored = JSON.parse(sessionStorage.getItem('left') ?? 'null');
  /** @type {unknown} */
  const followed = history.state;
  const left = /** @type {Place | null} */ (stored ?? followed);
  if (left === null) return;
  sessionStorage.removeItem('left');
  const row = all('.locks a').find((each) => 'pathname' in each && each.pathname === left.path);
  focusOn(row ?? elementAt(left), location.hash !== '');
});
document.addEventListener('keydown', (event) => {
  const target = /** @type {Element} */ (event.target);
  if (event.ctrlKey || event.metaKey || event.altKey || target.closest('input, select')) return;
  const links = all('.locks a, .rejections li a');
  const step = { j: 1, ArrowDown: 1, k: -1, ArrowUp: -1 }[event.key];
  const at = links.findIndex((each) => each === document.activeElement);
  if (event.key === '/') all('form [name=lock]')[0]?.focus();
  else if (event.key === 'Escape') all('a[rel=up]')[0]?.click();
  else if (step === undefined || (at < 0 && event.key.startsWith('Arrow'))) return;
  else links[Math.max(0, at + step)]?.focus();
  event.preventDefault();
});
