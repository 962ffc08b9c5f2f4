import { encode } from '../../common/codec/codec.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { newNode, type ServiceNode } from '../../machines/services/node.ts';
import { defaultPolicy, initialBalance, type Plan } from '../../machines/services/state.ts';
import { type Unit, unitCodec } from '../../machines/services/unit.ts';
import type { MachineModel } from './model.ts';
import type { ModelDraft } from './model-draft.ts';
import { rebalance } from './services-balance.ts';
import { isInactive, isLeaving, type ServicesData, ServicesDraft } from './services-data.ts';
import { nodeNames, randomServiceOperation } from './services-generators.ts';
import {
  handleDeadline,
  handleExit,
  loseNode,
  markHealthy,
  markUnhealthy,
  reconcile,
  reschedule,
  startReplacement,
} from './services-lifecycle.ts';

type Op<Name extends Operation['op']> = Extract<Operation, { readonly op: Name }>;

/** Applies a change to the services state and then reconciles. */
function updateAndReconcile<Result>(
  draft: ModelDraft,
  change: (fleet: ServicesDraft) => Result,
): Result {
  const fleet = new ServicesDraft(draft);
  const result = change(fleet);
  reconcile(fleet);
  fleet.commit();
  return result;
}

const fingerprintUnit = (unit: Unit): string =>
  encode(unitCodec, { ...unit, replicas: 1 }).toString('hex');

function deploy(fleet: ServicesDraft, desired: Omit<Op<'services.deploy'>, 'op'>): boolean {
  const { name, units, source, by } = desired;
  const { draft, deployments } = fleet;
  draft.demand(new Set(units.map(unit => unit.name)).size === units.length, 'doubleUnit');
  const usedPorts = [...deployments.values()].flatMap(other =>
    other.name === name ? [] : other.plan.units.flatMap(({ unit }) => unit.publishes),
  );
  for (const published of units.flatMap(unit => unit.publishes)) {
    const { port } = published;
    draft.demand(port >= 1024, `lowPort ${port}`);
    draft.demand(!usedPorts.some(other => other.port === port), `doublePort ${port}`);
    usedPorts.push(published);
  }
  for (const { driver } of units) {
    const nodes = [...fleet.nodes.values()].filter(({ standing }) => standing !== undefined);
    const isAvailable = nodes.some(({ standing }) => standing?.drivers.includes(driver));
    const isKnown = nodes.length > 0 && nodes.every(({ standing }) => standing?.drivers.length);
    draft.demand(isAvailable || !isKnown, `noDriver ${driver}`);
  }
  const existing = deployments.get(name);
  const plan: Plan = {
    source,
    units: units.map(unit => {
      const same = [existing?.plan, existing?.before]
        .flatMap(plan => plan?.units ?? [])
        .find(other => fingerprintUnit(other.unit) === fingerprintUnit(unit));
      return { unit, version: same?.version ?? draft.nextToken() };
    }),
  };
  const summarize = ({ units: all }: Plan): string =>
    all.map(({ unit, version }) => `${version}*${unit.replicas}`).join();
  if (existing !== undefined && summarize(existing.plan) === summarize(plan)) return false;
  deployments.set(name, { name, plan, before: existing?.plan, by, changedAtMs: draft.at.wallMs });
  fleet.resetBackoff(({ deployment }) => deployment === name);
  return true;
}

function listPlacements(draft: ModelDraft, name: string) {
  const { instances, nodes } = new ServicesDraft(draft);
  return instances
    .filter(candidate => candidate.deployment === name && !isLeaving(candidate))
    .map(({ unit, id: instance, node, message }) => {
      const level = nodes.get(node ?? '')?.standing?.level ?? 0;
      return { unit, instance, node, level, message };
    });
}

function changeUnits(
  draft: ModelDraft,
  { name, service, by }: { name: string; service: string | undefined; by: string },
  change: (entry: Plan['units'][number]) => Plan['units'][number],
): void {
  updateAndReconcile(draft, fleet => {
    const existing = fleet.deployments.get(name);
    if (existing === undefined) return draft.demand(false, 'deploymentNotFound');
    const matches = (entry: Unit): boolean =>
      service === undefined || entry.services.includes(service);
    const { plan } = existing;
    draft.demand(
      plan.units.some(({ unit }) => matches(unit)),
      'serviceNotFound',
    );
    const units = plan.units.map(entry => (matches(entry.unit) ? change(entry) : entry));
    const isScaled = units.some(
      ({ unit }, index) => unit.replicas !== plan.units[index]?.unit.replicas,
    );
    const before = isScaled ? plan : existing.before;
    const changed = { by, before, plan: { ...plan, units }, changedAtMs: draft.at.wallMs };
    fleet.deployments.set(name, { name, ...changed });
    fleet.resetBackoff(({ deployment }) => deployment === name);
    return undefined;
  });
}

function renew(fleet: ServicesDraft, { nodes, isFirst }: Op<'services.renew'>): void {
  const { nowMs } = fleet.draft.at;
  for (const { standing, ...renewal } of nodes) {
    const existing = fleet.nodes.get(renewal.name) ?? newNode(renewal.name);
    if (isStale(existing, renewal)) continue;
    const heardAtMs = fleet.draft.at.wallMs;
    const renewalFields =
      standing === undefined ? {} : { renewedAtMs: nowMs, heardAtMs, isLost: false };
    fleet.nodes.set(renewal.name, { ...existing, ...renewal, standing, ...renewalFields });
  }
  for (const node of [...fleet.nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const silentMs = nowMs - node.renewedAtMs;
    if (!node.isLost && isFirst) fleet.nodes.set(node.name, { ...node, renewedAtMs: nowMs });
    else if (
      !node.isLost &&
      silentMs >= fleet.policy.graceMs &&
      nowMs >= fleet.policy.settlesAtMs
    ) {
      fleet.nodes.set(node.name, { ...node, isLost: true });
      loseNode(fleet, node.name);
    }
  }
  rebalance(fleet);
}

type GossipVersion = Pick<ServiceNode, 'incarnation' | 'sequence'>;
function isStale(existing: ServiceNode, { incarnation, sequence }: GossipVersion): boolean {
  if (incarnation === existing.incarnation) return sequence <= existing.sequence;
  return incarnation < existing.incarnation && !existing.isLost;
}

function report(draft: ModelDraft, update: Op<'services.report'>): { isCurrent: boolean } {
  const target = new ServicesDraft(draft).get(update.instance);
  if (target?.epoch !== update.epoch || isInactive(target)) return { isCurrent: false };
  updateAndReconcile(draft, fleet => {
    const isStopping = ['draining', 'stopping', 'overdue'].includes(target.state);
    if (update.is === 'ended') handleExit(fleet, target, update);
    else if (update.is === 'givenUp') reschedule(fleet, target, `${target.node} gives it up`);
    else if (isStopping) return;
    else if (update.is === 'healthy') markHealthy(fleet, target, update.addresses);
    else if (update.is === 'unhealthy') markUnhealthy(fleet, target, update.message);
    else if (target.state === 'starting') fleet.put({ ...target, state: 'running' });
  });
  return { isCurrent: true };
}

/** The reference model of the services state machine. */
export const servicesModel: MachineModel<'services'> = {
  name: 'services',
  create: (): ServicesData => ({
    ...{ deployments: new Map(), instances: new Map(), nodes: new Map() },
    policy: defaultPolicy,
    balance: initialBalance,
  }),
  operations: {
    'services.deploy': (draft, desired) => {
      const isChanged = updateAndReconcile(draft, fleet => deploy(fleet, desired));
      return { isChanged, placed: listPlacements(draft, desired.name) };
    },
    'services.remove': (draft, { name }) => {
      const wasThere = new ServicesDraft(draft).deployments.has(name);
      // Removing an unknown deployment must not trigger reconciliation.
      if (wasThere) updateAndReconcile(draft, ({ deployments }) => deployments.delete(name));
      return { wasThere };
    },
    'services.scale': (draft, desired) => {
      const { replicas } = desired;
      changeUnits(draft, desired, target => ({ ...target, unit: { ...target.unit, replicas } }));
      return { placed: listPlacements(draft, desired.name) };
    },
    'services.restart': (draft, desired) => {
      changeUnits(draft, desired, ({ unit }) => ({ unit, version: draft.nextToken() }));
      return {};
    },
    'services.rollBack': (draft, { name, by }) => {
      updateAndReconcile(draft, fleet => {
        const existing = fleet.deployments.get(name);
        draft.demand(existing !== undefined, 'deploymentNotFound');
        const { before } = existing ?? {};
        if (before === undefined) return draft.demand(false, 'nothingBefore');
        const units = before.units.map(({ unit }) => unit);
        deploy(fleet, { name, units, source: before.source, by });
        return undefined;
      });
      return { placed: listPlacements(draft, name) };
    },
    'services.move': (draft, { deployment, instance, to, by }) => {
      updateAndReconcile(draft, fleet => {
        const target = fleet.get(instance);
        const desired = target && fleet.findDesired(target);
        const matches = deployment === undefined || target?.deployment === deployment;
        if (target === undefined || desired === undefined || !matches) {
          return draft.demand(false, 'instanceNotFound');
        }
        const isBeingReplaced = fleet.instances.some(({ replaces }) => replaces === target.id);
        const isSettled = ['healthy', 'unhealthy'].includes(target.state);
        draft.demand(isSettled && !isBeingReplaced && target.replaces === undefined, 'notSettled');
        draft.demand(to === undefined || fleet.nodes.has(to), 'nodeNotFound');
        draft.demand(to !== target.node, `nowhereToGo it is on ${to}`);
        draft.demand(fleet.findBlocker(desired) === undefined, 'notSettled');
        const isCandidate = (node: string): boolean =>
          node !== target.node && (to === undefined || node === to);
        const { scores } = fleet.chooseNode(desired, target.replica, isCandidate);
        const reasons = scores.map(({ node, why }) => `${node}: ${why}`).join('; ');
        const hasStarted = startReplacement(fleet, desired, target, isCandidate, `${by} moves it`);
        draft.demand(hasStarted, `nowhereToGo ${reasons || 'no server runs services'}`);
        return undefined;
      });
      return {};
    },
    'services.mark': (draft, { node: name, as }) => {
      updateAndReconcile(draft, fleet => {
        const node = fleet.nodes.get(name);
        if (node === undefined) return draft.demand(false, 'nodeNotFound');
        fleet.nodes.set(name, {
          ...node,
          isCordoned: as !== 'open',
          isDraining: as === 'draining',
        });
        if (node.isDraining && as !== 'draining')
          fleet.resetBackoff(target => target.node === name);
        return undefined;
      });
      return {};
    },
    'services.renew': (draft, renewal) => {
      updateAndReconcile(draft, fleet => renew(fleet, renewal));
      return {};
    },
    'services.begin': (draft, { node: name }) => {
      const agentEpoch = draft.nextToken();
      updateAndReconcile(draft, fleet => {
        const existing = fleet.nodes.get(name) ?? { ...newNode(name), renewedAtMs: draft.at.nowMs };
        fleet.nodes.set(name, { ...existing, agentEpoch });
      });
      return { epoch: agentEpoch };
    },
    'services.leave': (draft, { node: name, epoch }) =>
      updateAndReconcile(draft, fleet => {
        const node = fleet.nodes.get(name);
        if (node?.agentEpoch !== epoch) return { isCurrent: false };
        fleet.nodes.set(name, { ...node, isLost: true });
        loseNode(fleet, name);
        return { isCurrent: true };
      }),
    'services.report': report,
    'services.configure': (draft, { change }) => {
      const { policy: before } = new ServicesDraft(draft);
      const { fenceMs = before.fenceMs, graceMs = before.graceMs } = change;
      const { level, recent, same } = change.weights;
      const { levels, afterMs, quietMs } = change.balancing;
      const policy = {
        ...{ fenceMs, graceMs },
        settlesAtMs:
          graceMs < before.graceMs
            ? Math.max(before.settlesAtMs, draft.at.nowMs + before.graceMs)
            : before.settlesAtMs,
        weights: {
          level: level ?? before.weights.level,
          recent: recent ?? before.weights.recent,
          same: same ?? before.weights.same,
        },
        balancing: {
          levels: levels ?? before.balancing.levels,
          afterMs: afterMs ?? before.balancing.afterMs,
          quietMs: quietMs ?? before.balancing.quietMs,
        },
      };
      draft.demand(policy.graceMs >= 1.5 * policy.fenceMs + 500, 'graceTooShort');
      updateAndReconcile(draft, fleet => {
        fleet.policy = policy;
      });
      return { policy };
    },
  },
  conditions: {},
  queries: {
    'services.instances': (draft, { node }: { readonly node: string | undefined }) => ({
      instances: new ServicesDraft(draft).instances.filter(
        target => node === undefined || target.node === node,
      ),
    }),
    'services.nodes': draft => {
      const { nodes, policy } = new ServicesDraft(draft);
      return { nodes: [...nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1)), policy };
    },
  },
  due: draft => {
    const { nowMs } = draft.at;
    const dueInstances = new ServicesDraft(draft).instances.filter(
      ({ dueAtMs }) => dueAtMs > 0 && dueAtMs <= nowMs,
    );
    if (dueInstances.length === 0) return;
    updateAndReconcile(draft, fleet => {
      for (const { id } of dueInstances) {
        const target = fleet.get(id);
        if (target !== undefined) handleDeadline(fleet, target);
      }
    });
  },
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: randomServiceOperation,
  condition: () => undefined,
  question: random =>
    random.chance(0.3)
      ? { name: 'services.nodes', query: {} }
      : { name: 'services.instances', query: { node: random.pick([undefined, ...nodeNames]) } },
};
