/** Time formats of the Kubernetes API. Lock records use the same ones. */
export { microTime, secondTime } from '../locks/recorded-time.ts';
