/** Works out which times the saved outputs of `review -o json` cover. A report counts only if it has all the wanted records. Pure. */
import {
  subtractPeriods,
  type causesOfSavedReports,
  type CoverageGap,
  type TimePeriod,
} from '../../features/summary/coverage.ts';
import type { ReportFilters, SavedScope } from './saved-report.ts';

export interface WantedRecords {
  readonly filters: ReportFilters;
  /** Whether the changes of holder are needed, and not only the violations. */
  readonly needsChanges: boolean;
}

export interface SavedCoverage {
  /** The periods about which the reports say something. Those that are also in `gaps` were not seen. */
  readonly periods: readonly TimePeriod[];
  readonly gaps: readonly CoverageGap[];
}

/** The gaps that only say what one reading lacked, so that another report may fill them. */
const fillableCauses: readonly CoverageGap['cause'][] = ['NotSaved', 'Repeats', 'Overflow'];

/** Why a report does not cover a question. Null if it does. */
function whyNotCovering(
  { filters, isWhole, hasChanges }: SavedScope,
  wanted: WantedRecords,
): (typeof causesOfSavedReports)[number] | null {
  if (wanted.needsChanges && !hasChanges) return 'NoChanges';
  if (!isWhole) return 'Shortened';
  if (filters === 'not known') return 'MayBeFiltered';
  const asked = new Map<string, unknown>(Object.entries(wanted.filters));
  return Object.entries(filters).every(([key, value]) => asked.get(key) === value) ? null : 'Filtered';
}

/** `logged` has the periods that logs cover besides the reports. */
export function coverageOfReports(
  reports: readonly SavedScope[],
  wanted: WantedRecords,
  logged: readonly TimePeriod[],
): SavedCoverage {
  const usable = reports.filter((report) => whyNotCovering(report, wanted) === null);
  const seen = usable.flatMap(({ coverage }) => coverage.seen);
  // `NoRecord` is no finding of a report: any time outside the result's `periods` has it.
  const gapsInReports = reports
    .flatMap(({ coverage }) => coverage.gaps)
    .filter(({ cause }) => cause !== 'NoRecord');
  const unfilled = gapsInReports.flatMap((gap) =>
    fillableCauses.includes(gap.cause) ? outside(seen, gap) : gap,
  );
  const ofUnusableReports = reports.flatMap((report) => {
    const cause = whyNotCovering(report, wanted);
    if (cause === null) return [];
    const { fromMs, toMs } = report.coverage;
    return outside([...seen, ...logged], { fromMs, toMs, cause });
  });
  const gaps = [...ofUnusableReports, ...unfilled];
  return { periods: [...seen, ...gaps], gaps };
}

function outside(periods: readonly TimePeriod[], gap: CoverageGap): readonly CoverageGap[] {
  return subtractPeriods([gap], periods).map((part) => ({ ...part, cause: gap.cause }));
}
