import { encode } from '../../common/codec/codec.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { newNode, type ServiceNode } from '../../machines/services/node.ts';
import { even, type Plan, usualPolicy } from '../../machines/services/state.ts';
import { type Unit, unitShape } from '../../machines/services/unit.ts';
import type { MachineModel } from './model.ts';
import type { ModelDraft } from './model-draft.ts';
import { evenOut } from './services-balance.ts';
import { isGoing, isNowhere, type ServicesData, ServicesNow } from './services-data.ts';
import { anyServiceOperation, nodeNames } from './services-generators.ts';
import {
  ails,
  comesDue,
  departs,
  ends,
  loseNode,
  supersede,
  thrives,
  tidyUp,
} from './services-lifecycle.ts';

type Op<Name extends Operation['op']> = Extract<Operation, { readonly op: Name }>;

/** Applies a change to the services state and then reconciles. */
function changing<Result>(draft: ModelDraft, change: (now: ServicesNow) => Result): Result {
  const now = new ServicesNow(draft);
  const result = change(now);
  tidyUp(now);
  now.keep();
  return result;
}

const textOf = (unit: Unit): string => encode(unitShape, { ...unit, replicas: 1 }).toString('hex');

function deploy(now: ServicesNow, wanted: Omit<Op<'services.deploy'>, 'op'>): boolean {
  const { name, units, source, by } = wanted;
  const { draft, deployments } = now;
  draft.demand(new Set(units.map(unit => unit.name)).size === units.length, 'doubleUnit');
  const taken = [...deployments.values()].flatMap(other =>
    other.name === name ? [] : other.plan.units.flatMap(({ unit }) => unit.publishes),
  );
  for (const published of units.flatMap(unit => unit.publishes)) {
    const { port } = published;
    draft.demand(port >= 1024, `lowPort ${port}`);
    draft.demand(!taken.some(other => other.port === port), `doublePort ${port}`);
    taken.push(published);
  }
  for (const { driver } of units) {
    const nodes = [...now.nodes.values()].filter(({ standing }) => standing !== undefined);
    const isHad = nodes.some(({ standing }) => standing?.drivers.includes(driver));
    const isKnown = nodes.length > 0 && nodes.every(({ standing }) => standing?.drivers.length);
    draft.demand(isHad || !isKnown, `noDriver ${driver}`);
  }
  const known = deployments.get(name);
  const plan: Plan = {
    source,
    units: units.map(unit => {
      const same = [known?.plan, known?.before]
        .flatMap(plan => plan?.units ?? [])
        .find(other => textOf(other.unit) === textOf(unit));
      return { unit, version: same?.version ?? draft.nextToken() };
    }),
  };
  const shown = ({ units: all }: Plan): string =>
    all.map(({ unit, version }) => `${version}*${unit.replicas}`).join();
  if (known !== undefined && shown(known.plan) === shown(plan)) return false;
  deployments.set(name, { name, plan, before: known?.plan, by, changedAtMs: draft.at.wallMs });
  now.pardon(({ deployment }) => deployment === name);
  return true;
}

function placed(draft: ModelDraft, name: string) {
  const { instances, nodes } = new ServicesNow(draft);
  return instances
    .filter(one => one.deployment === name && !isGoing(one))
    .map(({ unit, id: instance, node, message }) => {
      const level = nodes.get(node ?? '')?.standing?.level ?? 0;
      return { unit, instance, node, level, message };
    });
}

function changeUnits(
  draft: ModelDraft,
  { name, service, by }: { name: string; service: string | undefined; by: string },
  change: (one: Plan['units'][number]) => Plan['units'][number],
): void {
  changing(draft, now => {
    const known = now.deployments.get(name);
    if (known === undefined) return draft.demand(false, 'deploymentNotFound');
    const isMeant = (one: Unit): boolean => service === undefined || one.services.includes(service);
    const { plan } = known;
    draft.demand(
      plan.units.some(({ unit }) => isMeant(unit)),
      'serviceNotFound',
    );
    const units = plan.units.map(one => (isMeant(one.unit) ? change(one) : one));
    const isOther = units.some(
      ({ unit }, place) => unit.replicas !== plan.units[place]?.unit.replicas,
    );
    const before = isOther ? plan : known.before;
    const changed = { by, before, plan: { ...plan, units }, changedAtMs: draft.at.wallMs };
    now.deployments.set(name, { name, ...changed });
    now.pardon(({ deployment }) => deployment === name);
    return undefined;
  });
}

function renew(now: ServicesNow, { nodes, isFirst }: Op<'services.renew'>): void {
  const { nowMs } = now.draft.at;
  for (const { standing, ...heard } of nodes) {
    const known = now.nodes.get(heard.name) ?? newNode(heard.name);
    if (isOldNews(known, heard)) continue;
    const heardAtMs = now.draft.at.wallMs;
    const alive = standing === undefined ? {} : { renewedAtMs: nowMs, heardAtMs, isLost: false };
    now.nodes.set(heard.name, { ...known, ...heard, standing, ...alive });
  }
  for (const node of [...now.nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1))) {
    const silentMs = nowMs - node.renewedAtMs;
    if (!node.isLost && isFirst) now.nodes.set(node.name, { ...node, renewedAtMs: nowMs });
    else if (!node.isLost && silentMs >= now.policy.graceMs && nowMs >= now.policy.settlesAtMs) {
      now.nodes.set(node.name, { ...node, isLost: true });
      loseNode(now, node.name);
    }
  }
  evenOut(now);
}

type Stamp = Pick<ServiceNode, 'incarnation' | 'sequence'>;
function isOldNews(known: ServiceNode, { incarnation, sequence }: Stamp): boolean {
  if (incarnation === known.incarnation) return sequence <= known.sequence;
  return incarnation < known.incarnation && !known.isLost;
}

function report(draft: ModelDraft, told: Op<'services.report'>): { isCurrent: boolean } {
  const one = new ServicesNow(draft).get(told.instance);
  if (one?.epoch !== told.epoch || isNowhere(one)) return { isCurrent: false };
  changing(draft, now => {
    const isToEnd = ['draining', 'stopping', 'overdue'].includes(one.state);
    if (told.is === 'ended') ends(now, one, told);
    else if (told.is === 'givenUp') departs(now, one, `${one.node} gives it up`);
    else if (isToEnd) return;
    else if (told.is === 'healthy') thrives(now, one, told.addresses);
    else if (told.is === 'unhealthy') ails(now, one, told.message);
    else if (one.state === 'starting') now.put({ ...one, state: 'running' });
  });
  return { isCurrent: true };
}

/** The reference model of the services state machine. */
export const servicesModel: MachineModel<'services'> = {
  name: 'services',
  create: (): ServicesData => ({
    ...{ deployments: new Map(), instances: new Map(), nodes: new Map() },
    policy: usualPolicy,
    balance: even,
  }),
  operations: {
    'services.deploy': (draft, wanted) => {
      const isChanged = changing(draft, now => deploy(now, wanted));
      return { isChanged, placed: placed(draft, wanted.name) };
    },
    'services.remove': (draft, { name }) => {
      const wasThere = new ServicesNow(draft).deployments.has(name);
      // Removing an unknown deployment must not trigger reconciliation.
      if (wasThere) changing(draft, ({ deployments }) => deployments.delete(name));
      return { wasThere };
    },
    'services.scale': (draft, wanted) => {
      const { replicas } = wanted;
      changeUnits(draft, wanted, one => ({ ...one, unit: { ...one.unit, replicas } }));
      return { placed: placed(draft, wanted.name) };
    },
    'services.restart': (draft, wanted) => {
      changeUnits(draft, wanted, ({ unit }) => ({ unit, version: draft.nextToken() }));
      return {};
    },
    'services.rollBack': (draft, { name, by }) => {
      changing(draft, now => {
        const known = now.deployments.get(name);
        draft.demand(known !== undefined, 'deploymentNotFound');
        const { before } = known ?? {};
        if (before === undefined) return draft.demand(false, 'nothingBefore');
        const units = before.units.map(({ unit }) => unit);
        deploy(now, { name, units, source: before.source, by });
        return undefined;
      });
      return { placed: placed(draft, name) };
    },
    'services.move': (draft, { deployment, instance, to, by }) => {
      changing(draft, now => {
        const one = now.get(instance);
        const wanted = one && now.wantedFor(one);
        const isMeant = deployment === undefined || one?.deployment === deployment;
        if (one === undefined || wanted === undefined || !isMeant) {
          return draft.demand(false, 'instanceNotFound');
        }
        const isPair = now.instances.some(({ replaces }) => replaces === one.id);
        const isCalm = ['healthy', 'unhealthy'].includes(one.state);
        draft.demand(isCalm && !isPair && one.replaces === undefined, 'notSettled');
        draft.demand(to === undefined || now.nodes.has(to), 'nodeNotFound');
        draft.demand(to !== one.node, `nowhereToGo it is on ${to}`);
        draft.demand(now.holder(wanted) === undefined, 'notSettled');
        const mayBe = (node: string): boolean =>
          node !== one.node && (to === undefined || node === to);
        const { scores } = now.choose(wanted, one.replica, mayBe);
        const against = scores.map(({ node, why }) => `${node}: ${why}`).join('; ');
        const isBegun = supersede(now, wanted, one, mayBe, `${by} moves it`);
        draft.demand(isBegun, `nowhereToGo ${against || 'no server runs services'}`);
        return undefined;
      });
      return {};
    },
    'services.mark': (draft, { node: name, as }) => {
      changing(draft, now => {
        const node = now.nodes.get(name);
        if (node === undefined) return draft.demand(false, 'nodeNotFound');
        now.nodes.set(name, { ...node, isCordoned: as !== 'open', isDraining: as === 'draining' });
        if (node.isDraining && as !== 'draining') now.pardon(one => one.node === name);
        return undefined;
      });
      return {};
    },
    'services.renew': (draft, heard) => {
      changing(draft, now => renew(now, heard));
      return {};
    },
    'services.begin': (draft, { node: name }) => {
      const agentEpoch = draft.nextToken();
      changing(draft, now => {
        const known = now.nodes.get(name) ?? { ...newNode(name), renewedAtMs: draft.at.nowMs };
        now.nodes.set(name, { ...known, agentEpoch });
      });
      return { epoch: agentEpoch };
    },
    'services.leave': (draft, { node: name, epoch }) =>
      changing(draft, now => {
        const node = now.nodes.get(name);
        if (node?.agentEpoch !== epoch) return { isCurrent: false };
        now.nodes.set(name, { ...node, isLost: true });
        loseNode(now, name);
        return { isCurrent: true };
      }),
    'services.report': report,
    'services.configure': (draft, { change }) => {
      const { policy: before } = new ServicesNow(draft);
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
      changing(draft, now => {
        now.policy = policy;
      });
      return { policy };
    },
  },
  conditions: {},
  queries: {
    'services.instances': (draft, { node }: { readonly node: string | undefined }) => ({
      instances: new ServicesNow(draft).instances.filter(
        one => node === undefined || one.node === node,
      ),
    }),
    'services.nodes': draft => {
      const { nodes, policy } = new ServicesNow(draft);
      return { nodes: [...nodes.values()].sort((a, b) => (a.name < b.name ? -1 : 1)), policy };
    },
  },
  due: draft => {
    const { nowMs } = draft.at;
    const due = new ServicesNow(draft).instances.filter(
      ({ dueAtMs }) => dueAtMs > 0 && dueAtMs <= nowMs,
    );
    if (due.length === 0) return;
    changing(draft, now => {
      for (const { id } of due) {
        const one = now.get(id);
        if (one !== undefined) comesDue(now, one);
      }
    });
  },
  leaseEnded: () => undefined,
  passed: () => undefined,
  operation: anyServiceOperation,
  condition: () => undefined,
  question: random =>
    random.chance(0.3)
      ? { name: 'services.nodes', query: {} }
      : { name: 'services.instances', query: { node: random.pick([undefined, ...nodeNames]) } },
};
