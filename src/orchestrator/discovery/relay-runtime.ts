import type { ContainerCreateOptions } from 'dockerode';
import type { Labels } from '../drivers/container/container-labels.ts';
import { bindReadOnly, describeNodeRuntime, relayImage } from '../drivers/container/empty-image.ts';
import { relayMountPath } from './relay-protocol.ts';

export const relayProgramName = 'relay.cjs';
const nobodyUser = '65534:65534';

export type RelayContainerOptions = {
  readonly name: string;
  readonly labels: Labels;
  /** The host directory with the relay's program and socket. */
  readonly folder: string;
  readonly network: string;
  readonly aliases: readonly string[];
};

export async function buildRelayRequest({
  name,
  labels,
  folder,
  network,
  aliases,
}: RelayContainerOptions): Promise<ContainerCreateOptions> {
  const { Env, Mounts } = await describeNodeRuntime();
  const program = `${relayMountPath}/${relayProgramName}`;
  return {
    name,
    Image: relayImage,
    Labels: labels,
    User: nobodyUser,
    StopSignal: 'SIGKILL',
    Entrypoint: [process.execPath, '--max-semi-space-size=2', '--v8-pool-size=1', program],
    Env,
    HostConfig: {
      NetworkMode: network,
      Mounts: [...Mounts, bindReadOnly(folder, relayMountPath)],
      ReadonlyRootfs: true,
      CapDrop: ['ALL'],
      // SELinux would deny access to the host's files and to the agent's socket.
      SecurityOpt: ['no-new-privileges', 'label=disable'],
      // A relay may join several networks, and must not route between them.
      Sysctls: { 'net.ipv4.ip_unprivileged_port_start': '0', 'net.ipv4.ip_forward': '0' },
    },
    NetworkingConfig: { EndpointsConfig: { [network]: { Aliases: [...aliases] } } },
  };
}
