/** The flags of the embedded etcd and kube-apiserver. `folder` holds the control plane's certificates and keys. */
import { loopbackAddress } from './free-port.ts';

/** The flags for an etcd with a single member, which accepts only clients with a certificate from the control plane's CA. */
export function etcdFlags(folder: string, clientUrl: string, peerUrl: string): string[] {
  const tls = [
    `cert-file=${folder}/server.crt`,
    `key-file=${folder}/server.key`,
    `trusted-ca-file=${folder}/ca.crt`,
    'client-cert-auth=true',
  ];
  return [
    '--name=sandbox',
    `--data-dir=${folder}/etcd`,
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    `--initial-cluster=sandbox=${peerUrl}`,
    ...tls.flatMap((flag) => [`--${flag}`, `--peer-${flag}`]),
    // The data need not survive a crash, and fsync costs milliseconds per write on a laptop.
    '--unsafe-no-fsync=true',
    '--log-level=warn',
  ];
}

export function apiserverFlags(folder: string, url: string, etcdUrl: string): string[] {
  return [
    `--bind-address=${loopbackAddress}`,
    `--advertise-address=${loopbackAddress}`,
    `--secure-port=${new URL(url).port}`,
    // The Endpoints of the Service `kubernetes` may not hold a loopback address, and nothing here uses that Service.
    '--endpoint-reconciler-type=none',
    '--service-cluster-ip-range=10.0.0.0/24',
    `--tls-cert-file=${folder}/server.crt`,
    `--tls-private-key-file=${folder}/server.key`,
    `--client-ca-file=${folder}/ca.crt`,
    '--anonymous-auth=false',
    `--etcd-servers=${etcdUrl}`,
    `--etcd-cafile=${folder}/ca.crt`,
    `--etcd-certfile=${folder}/server.crt`,
    `--etcd-keyfile=${folder}/server.key`,
    `--kubelet-client-certificate=${folder}/server.crt`,
    `--kubelet-client-key=${folder}/server.key`,
    '--authorization-mode=RBAC',
    `--service-account-issuer=${url}`,
    `--api-audiences=${url}`,
    `--service-account-signing-key-file=${folder}/service-account.key`,
    `--service-account-key-file=${folder}/service-account.pub`,
    // Without a controller manager, no namespace gets its ServiceAccount `default`, so this plugin would reject every Pod.
    '--disable-admission-plugins=ServiceAccount',
    '--enable-admission-plugins=ValidatingAdmissionWebhook',
  ];
}
