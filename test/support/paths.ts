/** The API paths of lockwarden's admission objects. */
import { collectionPath, objectPath } from '../../src/kube-client/paths.ts';
import {
  admissionObjectPlaceOf,
  type AdmissionObject,
} from '../../src/webhook/registration/admission-paths.ts';
import { webhookConfigurationPlace } from '../../src/webhook/registration/webhook-configuration.ts';

export const webhookConfigurationsApiPath = collectionPath(webhookConfigurationPlace);
export const ownWebhookConfigurationApiPath = objectPath(webhookConfigurationPlace);

export function admissionCollectionPathOf(object: AdmissionObject): string {
  return collectionPath(admissionObjectPlaceOf(object));
}

export function admissionObjectPathOf(object: AdmissionObject): string {
  return objectPath(admissionObjectPlaceOf(object));
}
