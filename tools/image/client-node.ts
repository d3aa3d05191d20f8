/** Replaces the index of client-node, which imports a thousand generated models. */
export { KubeConfig } from '../../node_modules/@kubernetes/client-node/dist/config.js';
