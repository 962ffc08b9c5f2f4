import { encode, type ValueOf } from '../../common/codec/codec.ts';
import {
  byteString,
  count,
  fields,
  flag,
  list,
  optional,
  text,
} from '../../common/codec/codecs.ts';
import { quoted } from '../../common/tokenize.ts';
import { Aborted, type Draft } from '../contract/draft.ts';
import { operation } from '../contract/machine.ts';
import type { Fleet } from './fleet.ts';
import { isLeaving, messageMaxBytes } from './instance.ts';
import { forgetFailures } from './lifecycle.ts';
import { demandPorts } from './published-ports.ts';
import { type Deployment, type Plan, servicesSlot, sourceMaxBytes } from './state.ts';
import { nodeName, replicasMax, serviceName, type Unit, unitShape, unitsMax } from './unit.ts';
import { changeFleet } from './update.ts';

const deploymentsMax = 1000;
const instancesMax = 10_000;
/** The requester's name, for display. */
export const by = text({ max: 100 });

/** The placement of a deployment's first 100 instances. */
const placed = list(
  fields({
    unit: serviceName,
    instance: serviceName,
    /** Undefined if the instance is pending; `message` gives the reason. */
    node: optional(nodeName),
    /** The node's load level at the time of placement. */
    level: count(),
    message: byteString({ max: messageMaxBytes }),
  }),
  { max: 100 },
);

function placedOf(draft: Draft, name: string): ValueOf<typeof placed> {
  const { instances, nodes } = draft.get(servicesSlot);
  const found: ValueOf<typeof placed>[number][] = [];
  for (const [id, { deployment, unit, node, message, state }] of instances.entries()) {
    if (deployment !== name || isLeaving({ state }) || found.length === 100) continue;
    const level = nodes.get(node ?? '')?.standing?.level ?? 0;
    found.push({ unit, instance: id, node, level, message });
  }
  return found;
}

/** The desired state of a deployment. */
export const wantedFields = {
  name: serviceName,
  units: list(unitShape, { max: unitsMax }),
  source: byteString({ max: sourceMaxBytes }),
  by,
};
type WantedDeployment = {
  readonly name: string;
  readonly units: readonly Unit[];
  readonly source: Plan['source'];
  readonly by: string;
};

/**
 * Sets a deployment's desired state, and returns whether it changed. Unchanged units keep running.
 * May throw `Aborted`.
 */
export function deployIn(fleet: Fleet, { name, units, source, by }: WantedDeployment): boolean {
  const known = fleet.deployment(name);
  if (new Set(units.map(unit => unit.name)).size < units.length) throw new Aborted('doubleUnit');
  const others = fleet.deployments().filter(other => other.name !== name);
  if (others.length >= deploymentsMax) throw new Aborted('tooManyDeployments');
  demandPorts(fleet, name, units);
  for (const { driver } of units) demandDriver(fleet, driver);
  // Also match the previous plan, because on a rollback its instances may still be running.
  const knownUnits = [known?.plan, known?.before].flatMap(plan => plan?.units ?? []);
  const plan: Plan = {
    source,
    units: units.map(unit => {
      const same = knownUnits.find(other => runTheSame(other.unit, unit));
      return { unit, version: same?.version ?? fleet.nextToken() };
    }),
  };
  demandRoom(fleet, name, plan);
  if (known !== undefined && isSamePlan(known.plan, plan)) return false;
  const changedAtMs = fleet.at.wallMs;
  fleet.setDeployment(name, { name, plan, before: known?.plan, by, changedAtMs });
  forgetFailures(fleet, ({ deployment }) => deployment === name);
  return true;
}

/** Aborts if every agent has reported its drivers and none supports this one. */
function demandDriver(fleet: Fleet, driver: string): void {
  const said = fleet.nodes().flatMap(({ standing }) => (standing === undefined ? [] : standing));
  const isSettled = said.length > 0 && said.every(({ drivers }) => drivers.length > 0);
  if (!isSettled || said.some(({ drivers }) => drivers.includes(driver))) return;
  const notes = said.flatMap(({ driverNotes }) => driverNotes);
  const { note = '' } = notes.find(one => one.driver === driver) ?? {};
  throw new Aborted(`noDriver ${driver} ${note}`.trimEnd());
}

/** Aborts if the plan would exceed the cluster-wide instance limit. */
function demandRoom(fleet: Fleet, name: string, plan: Plan): void {
  const others = fleet.deployments().filter(other => other.name !== name);
  const plans = [...others.map(other => other.plan), plan];
  const count = plans.reduce((sum, one) => sum + sizeOf(one), 0);
  if (count > instancesMax) throw new Aborted('tooManyInstances');
}

const sizeOf = ({ units }: Plan): number =>
  units.reduce((sum, { unit: { replicas } }) => sum + replicas, 0);

/** Whether two units are equal apart from their replica count. */
function runTheSame(one: Unit, other: Unit): boolean {
  const alike = { ...other, replicas: one.replicas };
  return encode(unitShape, one).equals(encode(unitShape, alike));
}

const isSamePlan = (one: Plan, other: Plan): boolean =>
  one.units.length === other.units.length &&
  one.units.every(({ unit, version }, place) => {
    const twin = other.units[place];
    return twin?.version === version && twin.unit.replicas === unit.replicas;
  });

export const deploy = operation({
  code: 1,
  takes: wantedFields,
  gives: { isChanged: flag, placed },
  apply: (draft, wanted) => ({
    isChanged: changeFleet(draft, fleet => deployIn(fleet, wanted)),
    placed: placedOf(draft, wanted.name),
  }),
  text: ({ name, units, by: who }) =>
    `DEPLOY ${[name, ...units.map(unit => unit.name)].map(quoted).join(' ')} BY ${quoted(who)}`,
});

/** Removes a deployment and stops its instances. */
export const remove = operation({
  code: 2,
  takes: { name: serviceName, by },
  gives: { wasThere: flag },
  apply: (draft, { name }) => {
    const wasThere = draft.get(servicesSlot).deployments.has(name);
    if (wasThere) changeFleet(draft, fleet => fleet.setDeployment(name, undefined));
    return { wasThere };
  },
  text: ({ name, by: who }) => `UNDEPLOY ${quoted(name)} BY ${quoted(who)}`,
});

function deploymentIn(fleet: Fleet, name: string): Deployment {
  const known = fleet.deployment(name);
  if (known === undefined) throw new Aborted('deploymentNotFound');
  return known;
}

/** Updates the units that contain `service`, or all units if it is undefined. */
function changeUnits(
  draft: Draft,
  { name, service, by: who }: { name: string; service: string | undefined; by: string },
  change: (fleet: Fleet, unit: Plan['units'][number]) => Plan['units'][number],
): void {
  changeFleet(draft, fleet => {
    const { plan, before } = deploymentIn(fleet, name);
    const isMeant = ({ services }: Unit): boolean =>
      service === undefined || services.includes(service);
    if (!plan.units.some(({ unit }) => isMeant(unit))) throw new Aborted('serviceNotFound');
    const units = plan.units.map(one => (isMeant(one.unit) ? change(fleet, one) : one));
    const changed = { ...plan, units };
    demandRoom(fleet, name, changed);
    // A restart does not replace the rollback target.
    const isOther = units.some(
      ({ unit }, place) => unit.replicas !== plan.units[place]?.unit.replicas,
    );
    const changedAtMs = fleet.at.wallMs;
    fleet.setDeployment(name, {
      ...{ name, before: isOther ? plan : before, by: who, changedAtMs },
      plan: changed,
    });
    forgetFailures(fleet, ({ deployment }) => deployment === name);
  });
}

const scale = operation({
  code: 3,
  takes: { name: serviceName, service: serviceName, replicas: count({ max: replicasMax }), by },
  gives: { placed },
  apply: (draft, wanted) => {
    const { replicas } = wanted;
    changeUnits(draft, wanted, (_, { unit, version }) => ({
      version,
      unit: { ...unit, replicas },
    }));
    return { placed: placedOf(draft, wanted.name) };
  },
  text: ({ name, service, replicas, by: who }) =>
    `SCALE ${quoted(name)} ${quoted(service)} ${replicas} BY ${quoted(who)}`,
});

/** Performs a rolling restart by giving the units a new version. */
const restart = operation({
  code: 4,
  takes: { name: serviceName, service: optional(serviceName), by },
  gives: {},
  apply: (draft, wanted) => {
    changeUnits(draft, wanted, (fleet, { unit }) => ({ unit, version: fleet.nextToken() }));
    return {};
  },
  text: ({ name, service = '', by: who }) =>
    `RESTART ${quoted(name)} ${quoted(service)} BY ${quoted(who)}`,
});

/** Swaps the current and previous plans, so a second rollback undoes the first. */
const rollBack = operation({
  code: 5,
  takes: { name: serviceName, by },
  gives: { placed },
  apply: (draft, { name, by: who }) => {
    changeFleet(draft, fleet => {
      const { before } = deploymentIn(fleet, name);
      if (before === undefined) throw new Aborted('nothingBefore');
      deployIn(fleet, {
        name,
        units: before.units.map(({ unit }) => unit),
        source: before.source,
        by: who,
      });
    });
    return { placed: placedOf(draft, name) };
  },
  text: ({ name, by: who }) => `ROLLBACK ${quoted(name)} BY ${quoted(who)}`,
});

export const deploying = { deploy, remove, scale, restart, rollBack };
