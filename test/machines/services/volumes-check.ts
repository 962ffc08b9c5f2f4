import type { Instance } from '../../../src/machines/services/instance.ts';
import { ServicesOnLog } from '../../fixtures/services-on-log.ts';

/* Checks the placement of stop-first services, which may have a volume on their node. */

const places = (instances: readonly Instance[]): string =>
  instances.map(({ node = 'nowhere' }) => node).join();

const servers = ['n0', 'n1', 'n2'];

/** Deploys two healthy stop-first replicas on a cluster of three nodes. */
function databases(): ServicesOnLog {
  const log = new ServicesOnLog();
  log.hear(servers);
  log.deploy(2, 'shop', { order: 'stopFirst' });
  log.report('healthy');
  return log;
}

/** Checks that a restart keeps each instance on its node. */
export function wrongOfRestart(): string | undefined {
  const log = databases();
  const before = places(log.instances);
  log.startAnew();
  for (let step = 0; step < 4; step += 1) {
    for (const one of log.instances) {
      if (one.state === 'stopping') log.report('ended', '', 'shop', one);
      if (one.state === 'starting') log.report('healthy', '', 'shop', one);
    }
  }
  const after = places(log.instances);
  return after === before ? undefined : `the instances moved from ${before} to ${after}`;
}

/** Checks that instances fenced during a brief outage restart on the same nodes. */
export function wrongOfSilence(): string | undefined {
  const log = databases();
  const before = places(log.instances);
  log.report('givenUp');
  log.wallMs += 2500;
  log.hear(servers);
  const after = places(log.instances.filter(({ state }) => state === 'starting'));
  return after === before ? undefined : `the instances moved from ${before} to ${after}`;
}

/** Checks that an instance is rescheduled immediately when its agent leaves. */
export function wrongOfLeave(): string | undefined {
  const log = databases();
  const [{ id, node = '' } = { id: '' }] = log.instances;
  log.leave(node);
  const now = log.instances.find(one => one.id === id);
  const isElsewhere = now?.state === 'starting' && now.node !== node;
  return isElsewhere
    ? undefined
    : `after ${node} left, the instance is ${now?.state} on ${now?.node}`;
}

/** Checks that a failing replica does not block draining another replica's node. */
export function wrongOfDrain(): string | undefined {
  const log = databases();
  const [failing, other] = log.instances;
  if (failing === undefined || other?.node === undefined) return 'expected two placed instances';
  log.report('ended', 'it fails', 'shop', failing);
  log.drain(other.node);
  const { state } = log.instances.find(({ id }) => id === other.id) ?? {};
  return state === 'stopping'
    ? undefined
    : `the instance on the draining node is ${state}, expected stopping`;
}
