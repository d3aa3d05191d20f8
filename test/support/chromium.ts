/** A real browser for tests of pages. */
import { existsSync } from 'node:fs';
import { chromium, type Browser } from 'playwright-core';

const executablePath = '/usr/bin/chromium';

/** Starts Debian's Chromium. Returns null if it is not installed. */
export async function startChromium(): Promise<Browser | null> {
  if (!existsSync(executablePath)) return null;
  // NB: Chromium's sandbox does not start for root.
  return chromium.launch({ executablePath, chromiumSandbox: false, timeout: 120_000 });
}
