/** The CSS of `lockwarden ui`. */
import { timelineCss } from '../../commands/review/drawing/html.ts';

export const uiPageCss = `${timelineCss}
:root { --accent: #2f6f9f; } @media (prefers-color-scheme: dark) { :root { --accent: #7db7e0; } }
a { color: var(--accent); text-decoration: none; } a:hover { text-decoration: underline; }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; border-radius: 4px; }
header { display: flex; align-items: center; gap: 16px; padding: 12px 24px; border-bottom: 1px solid var(--line); color: var(--soft); font-size: 13px; }
header a { color: var(--ink); font-weight: 600; font-size: 15px; display: flex; align-items: center; gap: 7px; } .logo { width: 20px; }
.context { flex: 1; overflow: hidden; text-overflow: ellipsis; white-space: nowrap; }
#status span::before { content: ''; display: inline-block; width: 8px; height: 8px; border-radius: 4px; margin-right: 6px; background: var(--held); } #status .lost::before { background: var(--deny); }
body:not(.live) .current { display: none; } body:has(.lost) #live { filter: grayscale(1); } live-claim { display: contents; }
#protection p { margin: 0 0 12px; padding: 10px 14px; border-left: 4px solid var(--tone); border-radius: 4px; background: var(--stripe); color: var(--ink); overflow-wrap: anywhere; }
#protection b { color: var(--tone); margin-right: 6px; } #protection small { display: block; } .good { --tone: var(--held); } .doubtful { --tone: var(--warn); } .bad { --tone: var(--deny); }
h1 { font-size: 24px; font-weight: 600; margin: 24px 0 4px; } h1 small { color: var(--soft); font-size: 15px; font-weight: 400; }
small { color: var(--soft); font-size: 12.5px; } .none { color: var(--soft); } .empty { padding: 40px 0; text-align: center; } b { font-weight: 600; }
form { display: flex; flex-wrap: wrap; gap: 12px; align-items: end; } label { display: grid; gap: 4px; color: var(--soft); font-size: 12.5px; flex: 1 1 150px; }
input, select, button { font: inherit; font-size: 15px; color: var(--ink); background: var(--stripe); border: 1px solid var(--line); border-radius: 6px; padding: 7px 10px; width: 100%; height: 38px; }
button { width: auto; } .live button { display: none; }
.notes { color: var(--soft); font-size: 13px; margin: 4px 0; } .notes ul { margin: 6px 0; padding-left: 20px; overflow-wrap: anywhere; } summary { margin-bottom: 8px; cursor: pointer; }
.problems { display: flex; flex-wrap: wrap; gap: 8px; margin: 12px 0 20px; }
.problems a { font-size: 13px; color: var(--ink); border: 1px solid var(--line); border-radius: 16px; padding: 4px 12px; } .problems a:hover { background: var(--stripe); text-decoration: none; }
.problems [aria-current] { background: var(--ink); border-color: var(--ink); color: var(--paper); } .problems [aria-current]:hover { background: var(--ink); }
.scale { display: flex; justify-content: space-between; align-items: end; font-size: 12px; } .scale p { margin: 0 10px 6px; } .scale .key span { margin-right: 12px; }
.scale > p:last-child { display: flex; justify-content: space-between; flex: 0 0 calc(24% - 5px); }
ol { list-style: none; margin: 0; padding: 0; } .columns span { color: var(--soft); font-size: 13px; font-weight: 600; }
.locks a, .columns { display: grid; grid-template-columns: 27% 22% 10% 9% 8% 24%; align-items: center; padding: 7px 10px; border-bottom: 1px solid var(--line); color: inherit; }
.locks a:hover { background: var(--stripe); text-decoration: none; } .locks a > span { padding-right: 12px; } .locks a > .history { padding: 0; }
.locks small, .state small { display: block; } .name b, .holder, .protection { font-size: 14px; } .history small { font-size: 12px; }
.locks .chips { display: flex; flex-wrap: wrap; gap: 3px; } i { font-style: normal; }
.chips i, .findings i { font-size: 12px; line-height: 18px; padding: 0 7px; border-radius: 9px; border: 1px solid currentColor; color: var(--warn); white-space: nowrap; }
i.stolen, i.expired, i.pod-gone, i.shared-identity { color: var(--deny); } i.abandoned, i.unguarded, .remarks i { color: var(--soft); }
.strip { width: 100%; height: 26px; } .strip .open { opacity: 1; } .strip rect { stroke: var(--paper); }
.strip .held { fill-opacity: .6; } .strip .unknown { fill: var(--unknown); fill-opacity: .35; }
.strip line { stroke: currentColor; stroke-width: 3; }
footer { color: var(--soft); font-size: 12px; margin-top: 24px; } kbd { font: inherit; border: 1px solid var(--line); border-radius: 4px; padding: 1px 6px; margin-left: 10px; } kbd:first-child, kbd + kbd { margin-left: 0; }
.pages { display: flex; justify-content: center; gap: 20px; margin: 20px 0; color: var(--soft); } .back { margin: 0; }
.state { color: var(--ink); font-size: 16px; } .why { color: var(--ink); } .seen, .earlier { font-size: 13px; margin-bottom: 8px; } .earlier a { text-decoration: underline; }
 .findings { list-style: none; padding: 0; } .findings li { margin: 6px 0; }
.rejections { display: grid; grid-template-columns: 260px 1fr; gap: 28px; margin: 24px 0; } .rejections ol { position: relative; max-height: 560px; overflow-y: auto; }
.rejections li a { display: block; padding: 8px 12px; border-left: 3px solid transparent; color: inherit; overflow-wrap: anywhere; } .rejections li small { display: block; }
.rejections li a:hover, .rejections [aria-current] { background: var(--stripe); text-decoration: none; } .rejections [aria-current] { border-color: var(--deny); }
b.Deny, b.Warn, b.Audit { background: none; } article { min-width: 0; } article h2 { margin: 4px 0 14px; overflow-wrap: anywhere; }
dl { display: grid; grid-template-columns: 84px 1fr; gap: 10px 16px; margin: 0; } dt { color: var(--soft); } dd { margin: 0; min-width: 0; overflow-wrap: anywhere; }
pre { margin: 6px 0 0; padding: 6px 10px; overflow-x: auto; }
@media (max-width: 850px) {
  header { padding-inline: 16px; } label { flex-basis: 40%; } label:first-child { flex-basis: 100%; } .scale { display: block; } .scale p { margin: 0 0 6px; } footer, .columns { display: none; }
  .locks a { grid-template-columns: minmax(0, 1fr) auto; gap: 2px 8px; padding: 10px 0; } .locks .name { grid-column: 1; } .locks a > .chips { grid-column: 2; grid-row: 1; max-width: 130px; padding: 0; justify-content: end; }
  .locks a > .remarks { grid-area: 3 / 1 / auto / -1; max-width: none; justify-content: start; } .locks a > .protection { padding: 0; text-align: end; } .history { grid-column: 1 / -1; } .rejections, dl { grid-template-columns: minmax(0, 1fr); } dl { gap: 2px; } dd { margin-bottom: 10px; }
}
`;
