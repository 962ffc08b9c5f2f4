import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import type { Instance } from '../../machines/services/instance.ts';
import { noPolicyChange } from '../../machines/services/state.ts';
import type { Unit } from '../../machines/services/unit.ts';
import type { Random } from '../core/random.ts';
import type { Known } from './model.ts';
import { ServicesNow } from './services-data.ts';

/* Generates random service operations for users, agents and the leader. Some are meant to fail. */

type Op<Name extends Operation['op']> = Extract<Operation, { readonly op: Name }>;

const deployments = ['shop', 'blog'] as const;
const unitNames = ['web', 'store'] as const;
export const nodeNames = ['n0', 'n1', 'n2'] as const;
const by = 'somebody';
const published = { host: '127.0.0.1', service: 'web', target: 80 };
/** Port 80 is privileged and always rejected. The others may conflict between deployments. */
const ports = [80, 8080, 8081, 8082, 8083, 8084] as const;

export function anyUnit(random: Random, name: string, ttlMs: number): Unit {
  const ms = Math.ceil(ttlMs);
  return {
    name,
    services: [name],
    driver: random.chance(0.97) ? 'mock' : 'none',
    content: utf8BytesOf(random.pick(['a', 'b'] as const)),
    replicas: random.pick([0, 1, 2, 3, 3]),
    publishes: random.chance(0.7) ? [] : [{ ...published, port: random.pick(ports) }],
    needs: { cpuMille: random.pick([0, 0, 700] as const), memoryMib: 0 },
    constraints: random.chance(0.8) ? [] : [{ label: 'node.id', value: 'n1', isEqual: false }],
    restart: random.pick(['always', 'always', 'onFailure', 'never'] as const),
    order: random.pick(['startFirst', 'startFirst', 'stopFirst'] as const),
    startMaxMs: 3 * ms,
    drainMs: random.pick([0, ms] as const),
    mayOverlap: false,
  };
}

export function anyDeployment(random: Random, { ttlMs }: Known): Op<'services.deploy'> {
  const units = unitNames.filter(() => random.chance(0.8));
  const [first] = units;
  // Sometimes group all services into a single unit.
  const isOne = first !== undefined && random.chance(0.2);
  const together = isOne ? [{ ...anyUnit(random, first, ttlMs), services: [...unitNames] }] : [];
  return {
    op: 'services.deploy',
    name: random.pick(deployments),
    units: isOne ? together : units.map(name => anyUnit(random, name, ttlMs)),
    source: utf8BytesOf(''),
    by,
  };
}

function anyRenewal(random: Random, known: Known): Op<'services.renew'> {
  const { nodes } = new ServicesNow(known.draft);
  const heard = nodeNames.filter(() => random.chance(0.7));
  return {
    op: 'services.renew',
    leader: random.pick(nodeNames),
    isFirst: random.chance(0.1),
    nodes: heard.map(name => ({
      name,
      incarnation: Math.max(
        1,
        (nodes.get(name)?.incarnation ?? 1) + random.pick([0, 0, 0, 0, 1, -1]),
      ),
      sequence: (nodes.get(name)?.sequence ?? 0) + random.below(3),
      standing: random.chance(0.05)
        ? undefined
        : {
            ...{ level: 1 + random.below(10), cpuMille: 100, memoryMille: 100 },
            capacity: { cpuMille: 2000, memoryMib: 1000 },
            shownEpoch: random.chance(0.5) ? known.draft.token : 0,
            drivers: random.chance(0.9) ? ['mock'] : [],
            ...{ labels: [], driverNotes: [], door: undefined, listensOn: [] },
          },
    })),
  };
}

const spans = [
  [2000, 3500],
  [5000, 8000],
  [10_000, 15_500],
] as const;

const reported = ['running', 'healthy', 'healthy', 'unhealthy', 'ended', 'givenUp'] as const;

function anyReport(random: Random, one: Instance): Op<'services.report'> {
  return {
    op: 'services.report',
    instance: one.id,
    epoch: one.epoch - (random.chance(0.1) ? 1 : 0),
    is: random.pick(reported),
    isSuccess: random.chance(0.3),
    addresses: [],
    message: utf8BytesOf('told'),
  };
}

/** Returns an operation that starts or stops an agent, sometimes with a wrong epoch. */
function anyAgent(random: Random, { draft }: Known): Operation {
  const node = random.pick(nodeNames);
  if (random.chance(0.5)) return { op: 'services.begin', node };
  const { agentEpoch = 0 } = new ServicesNow(draft).nodes.get(node) ?? {};
  return { op: 'services.leave', node, epoch: agentEpoch + (random.chance(0.3) ? 1 : 0) };
}

/** Returns a random operation from a user, an agent or the leader. */
export function anyServiceOperation(random: Random, known: Known): Operation {
  const one = anyInstance(random, known);
  const what = random.next();
  if (what < 0.55 && one !== undefined) return anyReport(random, one);
  if (what < 0.75) return anyRenewal(random, known);
  if (what < 0.78) return anyAgent(random, known);
  return anyWish(random, known);
}

function anyInstance(random: Random, { draft }: Known): Instance | undefined {
  const instances = new ServicesNow(draft).instances.filter(({ epoch }) => epoch > 0);
  // Prefer replacement instances, which are rare but exercise many transitions.
  const successor = instances.find(({ replaces }) => replaces !== undefined);
  if (successor !== undefined && random.chance(0.3)) return successor;
  return instances[random.below(instances.length + 0.01)];
}

/** Returns a random user operation, such as deploy, scale or move. */
export function anyWish(random: Random, known: Known): Operation {
  const name = random.pick(deployments);
  const service = random.pick(unitNames);
  const one = anyInstance(random, known);
  const ttlMs = Math.ceil(known.ttlMs);
  const what = random.next();
  if (what < 0.4) return anyDeployment(random, known);
  if (what < 0.6 && one !== undefined) {
    const to = random.pick([undefined, ...nodeNames]);
    const deployment = random.pick([undefined, one.deployment, one.deployment, 'other']);
    return { op: 'services.move', deployment, instance: one.id, to, by };
  }
  const weights = { level: undefined, recent: random.below(20), same: undefined };
  const balancing = { levels: random.pick([0, 3]), afterMs: ttlMs, quietMs: 2 * ttlMs };
  const [fenceMs, graceMs] = random.pick<readonly [number, number]>(spans);
  return random.pick<Operation>([
    { op: 'services.configure', change: { ...noPolicyChange, fenceMs, graceMs }, by },
    { op: 'services.configure', change: { ...noPolicyChange, weights }, by },
    { op: 'services.configure', change: { ...noPolicyChange, balancing }, by },
    { op: 'services.scale', name, service, replicas: random.below(4), by },
    { op: 'services.restart', name, service: random.pick([undefined, service]), by },
    { op: 'services.rollBack', name, by },
    { op: 'services.remove', name, by },
    {
      op: 'services.mark',
      node: random.pick(nodeNames),
      as: random.pick(['open', 'open', 'open', 'cordoned', 'draining']),
      by,
    },
  ]);
}
