/** The parts of client-node that lockwarden uses. Its index imports a thousand generated models, which would dominate the build time. */
export { KubeConfig } from '../../node_modules/@kubernetes/client-node/dist/config.js';
export { PortForward } from '../../node_modules/@kubernetes/client-node/dist/portforward.js';
