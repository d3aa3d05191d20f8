/**
 * Renders a lock's timeline as one HTML file.
 *
 * INVARIANT: the page has no scripts and no external resources (its Content-Security-Policy forbids both). All text goes through
 * `escapeHtml`, because lock names and holder identities are untrusted.
 */
import { describeCoverage, type TimeCoverage } from '../../../features/summary/coverage.ts';
import { lockDisplayName } from '../../../inspect/logs/entry.ts';
import type { LockTimeline } from '../../../inspect/logs/timeline.ts';
import { renderTimelineFigure } from './figure.ts';
import { renderHolderTable, renderRejectionTable } from './html-tables.ts';
import { backticksToHtmlCode, escapeHtml, formatMoment } from './html-text.ts';
import { timelineSummaryOf } from './layout.ts';

export function renderTimelinePage(timeline: LockTimeline, coverage: TimeCoverage): string {
  const title = lockDisplayName(timeline.lock);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escapeHtml(title)} - lockwarden</title>
<style>${timelineCss}</style>
</head>
<body>
<main>
<h1>${escapeHtml(title)}</h1>
<p>${escapeHtml(timelineSummaryOf(timeline))}. ${formatMoment(timeline.fromMs)} to ${formatMoment(timeline.toMs)}.</p>
${renderTimelineFigure(timeline)}
<h2>Holders</h2>
${renderHolderTable(timeline)}
<h2>Rejections</h2>
${timeline.rejections.length === 0 ? '<p>None.</p>' : renderRejectionTable(timeline)}
<p class="seen">${describeCoverage(coverage).map(backticksToHtmlCode).join('<br>')}</p>
</main>
</body>
</html>
`;
}

/** The CSS that the HTML timeline shares with the live page. No name is ever cut: one that does not fit wraps. */
export const timelineCss = `
:root { color-scheme: light dark; --ink: #1d2433; --soft: #5b6475; --line: #d8dce5; --paper: #fff; --stripe: #f5f7fa;
  --held: #2f7d5b; --free: #aab2c0; --unknown: #c9962c; --deny: #c8323c; --warn: #9a6100; --audit: #626c80; }
@media (prefers-color-scheme: dark) { :root { --ink: #e6e9ef; --soft: #a2abbc; --line: #363d4a; --paper: #14181f;
  --stripe: #1b212b; --held: #4fb288; --free: #5d6677; --unknown: #d9a93f; --deny: #ff6b72; --warn: #f0a93a; --audit: #93a0b5; } }
* { box-sizing: border-box; }
body { margin: 0; background: var(--paper); color: var(--ink); font: 15px/1.5 system-ui, sans-serif; overflow-wrap: break-word; }
main { max-width: 1280px; margin: 0 auto; padding: 20px 24px 60px; }
h1 { font-size: 22px; margin: 0; } h2 { font-size: 16px; margin: 30px 0 8px; } p { color: var(--soft); margin: 4px 0 16px; }
bdi, code { overflow-wrap: anywhere; unicode-bidi: isolate; } .unbroken { white-space: nowrap; font-variant-numeric: tabular-nums; }
code, pre { font: 13px/1.5 ui-monospace, monospace; background: var(--stripe); border-radius: 4px; } code { padding: 1px 4px; }
figure { margin: 0; } svg { display: block; overflow: visible; } .patterns { width: 0; height: 0; }
.lane { display: grid; grid-template-columns: 30% minmax(0, 1fr); gap: 0 12px; align-items: center; padding: 0 8px; font-size: 13px; }
.lane:nth-of-type(odd):not(.axis) { background: var(--stripe); } .lane > svg { width: 100%; height: 34px; }
.axis { color: var(--soft); } .axis span { text-align: end; } .axis text { fill: currentColor; } .grid { stroke: var(--line); }
.held { fill: var(--held); } .free { fill: var(--free); } .unknown { fill: url(#hatch); }
.open { opacity: .62; } .hatch { stroke: var(--unknown); stroke-width: 3; }
.Deny { fill: var(--deny); color: var(--deny); } .Warn { fill: var(--warn); color: var(--warn); } .Audit { fill: var(--audit); color: var(--audit); }
.key span { margin-right: 14px; white-space: nowrap; } .key i { display: inline-block; width: 12px; height: 12px; border-radius: 2px; margin-right: 6px; vertical-align: -1px; background: currentColor; }
.key .held { color: var(--held); } .key .free { color: var(--free); }
.key .unknown { background: repeating-linear-gradient(45deg, var(--unknown) 0 2px, transparent 2px 5px); }
table { border-collapse: collapse; width: 100%; font-size: 13px; } th { text-align: left; color: var(--soft); font-weight: 600; white-space: nowrap; }
th, td { padding: 5px 12px 5px 0; vertical-align: top; } tr { border-bottom: 1px solid var(--line); } td:has(bdi) { min-width: 130px; }
@media (max-width: 1050px) {
  thead, td:has(bdi:empty) { display: none; } table, tbody, tr { display: block; } tr { padding: 6px 0; }
  td { display: grid; grid-template-columns: 76px minmax(0, 1fr); gap: 8px; padding: 1px 0; } td::before { content: attr(data-title); color: var(--soft); }
}
@media (max-width: 850px) {
  main { padding-inline: 16px; } .lane { grid-template-columns: minmax(0, 1fr); padding-top: 4px; } .lane > svg { height: 26px; }
  .axis span { order: 1; } .axis text:nth-of-type(even) { display: none; }
}
`;
