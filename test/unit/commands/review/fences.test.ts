/** No log has the rejections of fences, so a review that finds nothing says so, but only where there may be a fence. */
import { expect, it } from 'vitest';
import { afterRollout, install, violationLine, type Installation } from './support/installation.ts';

const forbidden = ['/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings'];

it.each<[string, Installation, boolean]>([
  ['has no fence', afterRollout(), false],
  ['has a fence', { ...afterRollout(), hasFence: true }, true],
  ['does not show its fences', { ...afterRollout(), forbidden }, true],
  ['has a fence and a rejection', { ...afterRollout({}, [violationLine(5)]), hasFence: true }, false],
])('the remark about fences in a cluster that %s', async (_, installation, isShown) => {
  const { out } = await (await install(installation)).review();
  expect(out.includes('Not included: the rejections and warnings of fences')).toBe(isShown);
});
