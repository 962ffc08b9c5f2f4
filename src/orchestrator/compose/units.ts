import { utf8BytesOf } from '../../common/codec/byte-string.ts';
import { addressesMax } from '../../machines/services/instance.ts';
import { publishedMax } from '../../machines/services/node.ts';
import {
  type Constraint,
  constraintsMax,
  contentMaxBytes,
  type Unit,
} from '../../machines/services/unit.ts';
import { BadDeployment } from './bad-deployment.ts';
import type { ComposeDocument } from './document-keys.ts';
import { groupsOf, type NamedService } from './groups.ts';
import { publishedBy } from './published.ts';
import { keepsData, type Refuse } from './references.ts';
import type { WrittenService } from './service-keys.ts';
import { limitsOf, workOf } from './unit-spec.ts';

/* What the cluster is to run: the services that stay together, as one unit. */

type Group = readonly NamedService[];

const drivers = {
  ...{ Docker: 'docker', Process: 'process', Kubernetes: 'kubernetes', Mock: 'mock' },
} as const;
const restartOf = {
  always: 'always',
  'unless-stopped': 'always',
  any: 'always',
  'on-failure': 'onFailure',
  no: 'never',
  none: 'never',
} as const;
const orders = { 'start-first': 'startFirst', 'stop-first': 'stopFirst' } as const;

const usualStartMs = 60_000;
/** Nobody can say how long work takes for whose end others wait. */
const longStartMs = 60 * 60 * 1000;
const usualDrainMs = 2000;

export const unitsOf = (document: ComposeDocument, refuse: Refuse): readonly Unit[] =>
  groupsOf(document).map(group => unitOf(group, document, refuse));

function unitOf(group: Group, document: ComposeDocument, refuse: Refuse): Unit {
  const [[name] = ['']] = group;
  const work = workOf(group, document);
  const content = utf8BytesOf(JSON.stringify(work));
  if (content.length > contentMaxBytes) throw tooLarge(`the service ${name}`, contentMaxBytes);
  const limits = group.map(([, service]) => limitsOf(service));
  const unit = {
    name,
    services: group.map(([one]) => one),
    driver: drivers[document.ServiceType],
    content,
    publishes: group.flatMap(publishedBy),
    needs: {
      cpuMille: limits.reduce((sum, { cpuMille }) => sum + cpuMille, 0),
      memoryMib: limits.reduce((sum, { memoryMib }) => sum + memoryMib, 0),
    },
    constraints: constraintsOf(group),
    startMaxMs: startMaxMsOf(group),
    ...agreementOf(group, refuse),
  };
  const portCount = work.services.reduce((sum, { ports = [] }) => sum + ports.length, 0);
  const counts = [
    ['ports', portCount, addressesMax],
    ['published ports', unit.publishes.length, publishedMax],
    ['constraints', unit.constraints.length, constraintsMax],
  ] as const;
  // The log takes no more: neither of the unit, nor of what its agents tell.
  for (const [what, count, max] of counts) {
    if (count > max) refuse(['services', name], `has ${count} ${what}: expected at most ${max}`);
  }
  return unit;
}

/** What holds for all of them, as they run, or end, as one. */
function agreementOf(
  group: Group,
  refuse: Refuse,
): Pick<Unit, 'replicas' | 'restart' | 'order' | 'drainMs' | 'mayOverlap'> {
  const said = <Value>(key: string, read: (service: WrittenService) => Value | undefined) =>
    agreedBy(group, key, read, refuse);
  /** Whoever says nothing has what is usual, and not what another one says. */
  const had = <Value>(
    key: string,
    usual: Value,
    read: (service: WrittenService) => Value | undefined,
    among = group,
  ): Value => agreedBy(among, key, service => read(service) ?? usual, refuse) ?? usual;
  const restart: Unit['restart'] = had('restart', 'always', restartSaid, lastingOf(group));
  return {
    replicas: had('replicas', 1, ({ deploy, scale }) => deploy?.replicas ?? scale),
    restart,
    // What is to run once must not run twice at the same time.
    order: said('order', orderOf) ?? (restart === 'always' ? 'startFirst' : 'stopFirst'),
    drainMs: said('x-drain', service => service['x-drain']) ?? usualDrainMs,
    mayOverlap: had('x-fence', false, service => service['x-fence'] === 'keep'),
  };
}

export const tooLarge = (what: string, maxBytes: number): BadDeployment =>
  new BadDeployment(
    'tooLarge',
    `${what} takes more than ${maxBytes / 1024} KiB`,
    'Let it read what is large from a file, or from a key.',
  );

/** Nobody may have something else than another one. */
function agreedBy<Value>(
  group: Group,
  key: string,
  read: (service: WrittenService) => Value | undefined,
  refuse: Refuse,
): Value | undefined {
  const said = group.filter(([, service]) => read(service) !== undefined);
  const [first] = said;
  const value = first && read(first[1]);
  const other = said.find(([, service]) => read(service) !== value);
  if (first !== undefined && other !== undefined) {
    const why = `has another "${key}" than ${first[0]}, with which it stays together`;
    refuse(['services', other[0]], `${why}: say the same, or x-split: service`);
  }
  return value;
}

const restartSaid = ({ restart, deploy }: WrittenService) => {
  const said = deploy?.restart_policy?.condition ?? restart;
  return said && restartOf[said];
};

/** Undefined: it goes as the others do. */
function orderOf(service: WrittenService): Unit['order'] | undefined {
  const said = service.deploy?.update_config?.order;
  if (said !== undefined) return orders[said];
  return keepsData(service) ? 'stopFirst' : undefined;
}

/** Each once. */
function constraintsOf(group: Group): readonly Constraint[] {
  const all = group.flatMap(([, { deploy }]) => deploy?.placement?.constraints ?? []);
  return [...new Map(all.map(one => [JSON.stringify(one), one])).values()];
}

const isAwaited = (group: Group, name: string): boolean =>
  group.some(
    ([, service]) => service.depends_on[name]?.condition === 'service_completed_successfully',
  );

/** Without those that others wait for to be done. */
const lastingOf = (group: Group): Group => group.filter(([name]) => !isAwaited(group, name));

/** As long as their checks may take, one after the other. */
function startMaxMsOf(group: Group): number {
  const checksMs = group.reduce((sum, [, { healthcheck: check }]) => {
    const { start_period: startMs = 0, interval = 0, timeout = 0, retries = 0 } = check ?? {};
    return sum + startMs + retries * (interval + timeout);
  }, 0);
  const isLong = lastingOf(group).length < group.length;
  return Math.min(longStartMs, isLong ? longStartMs : usualStartMs + checksMs);
}
