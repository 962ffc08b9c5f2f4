import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/*
 * A virtual network with one namespace per server, joined by a bridge. Partitions silently drop
 * packets between servers only: clients on the bridge always reach every server.
 */

const run = promisify(execFile);

/** Which packets a blocked link drops: all, or only large ones as in an MTU black hole. */
export type Packets = 'every' | 'large';
/** A directed link, written as sender and receiver: `n0 n1`. */
export type Link = `${string} ${string}`;

const subnet = '10.77.0';
const largeBytes = 1400;
// Drop only IP packets: if ARP failed too, senders would get an error instead of silence. The chain
// runs before `br_netfilter`, which can bypass later rules on hosts that have run containers.
const rules = `table bridge cuts {
  set every { type ifname . ifname; }
  set large { type ifname . ifname; }
  chain links {
    type filter hook forward priority filter;
    ether type ip iifname . oifname @every counter drop
    ether type ip iifname . oifname @large meta length > ${largeBytes} counter drop
  }
}`;

/** Returns the IP address of the server with the given index. */
export const serverAddress = (index: number): string => `${subnet}.${index + 2}`;

/** Returns the program and arguments that run `command` in a server's network namespace. */
export const inNamespace = (id: string, command: readonly string[]): [string, string[]] => [
  'nsenter',
  [`--net=/run/netns/${id}`, ...command],
];

/**
 * Creates the bridge and namespaces. It never removes them, so call it only under `runIsolated`.
 */
export async function createNetwork(ids: readonly string[]): Promise<void> {
  const lines = [
    'ip link add switch type bridge',
    `ip addr add ${subnet}.1/24 dev switch`,
    'ip link set switch up',
    ...ids.flatMap((id, index) => [
      `ip netns add ${id}`,
      `ip link add ${id} type veth peer name eth0 netns ${id}`,
      `ip link set ${id} master switch up`,
      `ip -n ${id} addr add ${serverAddress(index)}/24 dev eth0`,
      `ip -n ${id} link set eth0 up`,
      `ip -n ${id} link set lo up`,
    ]),
    `nft '${rules}'`,
  ];
  await run('sh', ['-ec', lines.join('\n')]);
}

/** Atomically changes the blocked links from `before` to `links`, so no packet slips through. */
export async function setBlockedLinks(
  packets: Packets,
  before: readonly Link[],
  links: readonly Link[],
): Promise<void> {
  const change = (action: string, changed: readonly Link[]): string[] => {
    const elements = changed.map(link => link.replace(/(.*) (.*)/, '"$1" . "$2"')).join(', ');
    return elements === '' ? [] : [`${action} element bridge cuts ${packets} { ${elements} }`];
  };
  const changes = [
    ...change(
      'add',
      links.filter(link => !before.includes(link)),
    ),
    ...change(
      'delete',
      before.filter(link => !links.includes(link)),
    ),
  ];
  if (changes.length > 0) await run('nft', [changes.join('; ')]);
}

/** Returns the number of packets dropped so far on all links. */
export async function countDroppedPackets(): Promise<number> {
  const { stdout } = await run('nft', ['list', 'chain', 'bridge', 'cuts', 'links']);
  return [...stdout.matchAll(/packets (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
}
