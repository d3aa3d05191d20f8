/**
 * Fetches the page every two seconds, and replaces the content if it has changed. Updates pause while text is selected, so that users can
 * copy it. Without the script, the page works but does not update.
 */

/** @typedef {{ key: string, index: number, path?: string }} Place */

/** @type {(selector: string, root?: ParentNode) => HTMLElement[]} */
const all = (selector, root = document) => Array.from(root.querySelectorAll(selector));
const [live, status, protection] = ['#live', '#status', '#protection'].map((each) => all(each)[0]);
const form = document.querySelector('form');
let answeredAt = new Date();
// Updates and links replace the focused element, so it is found again by its key and its place among those with the same key.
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

async function refresh() {
  if (!live || !status || !protection) return;
  try {
    const url = location.href;
    const response = await fetch(url);
    if (response.status === 403) {
      showLost('this page is from an earlier run; open the address that lockwarden has printed');
      return;
    }
    if (!response.ok) throw new Error(response.statusText);
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const next = page.querySelector('#live');
    const banner = page.querySelector('#protection');
    const state = page.querySelector('#status');
    if (banner === null || state === null) throw new Error('another page');
    if (banner.innerHTML !== protection.innerHTML) protection.replaceChildren(...banner.childNodes);
    answeredAt = new Date();
    const { textContent, className } = state;
    status.textContent = textContent || 'live';
    status.className = className;
    const isOpen = live.querySelector('details')?.open ?? false;
    if (next === null || url !== location.href || getSelection()?.isCollapsed === false) return;
    next.querySelector('details')?.toggleAttribute('open', isOpen);
    if (next.innerHTML === live.innerHTML) return;
    const { activeElement } = document;
    const focused = activeElement && live.contains(activeElement) ? placeOf(activeElement) : null;
    const scrolled = all('.rejections ol', live).map((each) => ({
      left: each.scrollLeft,
      top: each.scrollTop,
    }));
    live.replaceChildren(...next.childNodes);
    live.querySelectorAll('.rejections ol').forEach((each, index) => each.scrollTo(scrolled[index]));
    if (focused !== null) focusOn(elementAt(focused), true);
  } catch {
    showLost('this page gets no answer');
  }
}

/**
 * Marks the page as outdated.
 * @param {string} reason HTML
 */
function showLost(reason) {
  if (!status || !protection) return;
  status.className = 'lost';
  protection.innerHTML = `<p class="doubtful"><b>Protection is not known</b> ${reason}</p>`;
  status.textContent = `no answer since ${answeredAt.toISOString().slice(11, 19)} UTC`;
}

async function poll() {
  if (!document.hidden) await refresh();
  setTimeout(() => void poll(), 2000);
}
if (live) {
  document.body.classList.add('live');
  void poll();
}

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

document.addEventListener('click', (event) => {
  const link = /** @type {Element} */ (event.target).closest('a');
  // A click without a count comes from the keyboard.
  if (link === null || event.detail > 0) return;
  sessionStorage.setItem('left', JSON.stringify({ ...placeOf(link), path: location.pathname }));
  // A link to a fragment of this page loads nothing, but takes the focus away.
  setTimeout(() => focusOn(link, true));
});
addEventListener('pageshow', () => {
  /** @type {unknown} */
  const stored = JSON.parse(sessionStorage.getItem('left') ?? 'null');
  const left = /** @type {Place | null} */ (stored);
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
