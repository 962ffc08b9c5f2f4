import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

/*
 * Servers in network namespaces of their own, on one switch. Who stands at the switch reaches all
 * of them at all times: links are lost between servers only, and nobody is told of it.
 */

const run = promisify(execFile);

/** Those that a link loses: every one, or only large ones, as where a tunnel is too narrow. */
export type Packets = 'every' | 'large';
/** What one server sends to another: `n0 n1`. */
export type Link = `${string} ${string}`;

const subnet = '10.77.0';
const largeBytes = 1400;
// Only IP: a link that lost ARP as well would soon be reported to those who send over it. And before
// `br_netfilter`, which passes over others' rules where containers have run on the machine.
const rules = `table bridge cuts {
  set every { type ifname . ifname; }
  set large { type ifname . ifname; }
  chain links {
    type filter hook forward priority filter;
    ether type ip iifname . oifname @every counter drop
    ether type ip iifname . oifname @large meta length > ${largeBytes} counter drop
  }
}`;

/** Where a server is found by all others. */
export const addressOf = (place: number): string => `${subnet}.${place + 2}`;

/** What starts a program in the place of the server. */
export const inNetworkOf = (id: string, command: readonly string[]): [string, string[]] => [
  'nsenter',
  [`--net=/run/netns/${id}`, ...command],
];

/** Only on a machine of its own (`fixtures/apart`), for nothing here is taken down again. */
export async function openLaboratory(ids: readonly string[]): Promise<void> {
  const lines = [
    'ip link add switch type bridge',
    `ip addr add ${subnet}.1/24 dev switch`,
    'ip link set switch up',
    ...ids.flatMap((id, place) => [
      `ip netns add ${id}`,
      `ip link add ${id} type veth peer name eth0 netns ${id}`,
      `ip link set ${id} master switch up`,
      `ip -n ${id} addr add ${addressOf(place)}/24 dev eth0`,
      `ip -n ${id} link set eth0 up`,
      `ip -n ${id} link set lo up`,
    ]),
    `nft '${rules}'`,
  ];
  await run('sh', ['-ec', lines.join('\n')]);
}

/** Loses other links than before, at once: none is whole for a moment that is to be lost. */
export async function lose(
  packets: Packets,
  before: readonly Link[],
  links: readonly Link[],
): Promise<void> {
  const change = (how: string, changed: readonly Link[]): string[] => {
    const elements = changed.map(link => link.replace(/(.*) (.*)/, '"$1" . "$2"')).join(', ');
    return elements === '' ? [] : [`${how} element bridge cuts ${packets} { ${elements} }`];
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

/** Packets that have been lost so far, on all links. */
export async function lostCount(): Promise<number> {
  const { stdout } = await run('nft', ['list', 'chain', 'bridge', 'cuts', 'links']);
  return [...stdout.matchAll(/packets (\d+)/g)].reduce((sum, [, count]) => sum + Number(count), 0);
}
