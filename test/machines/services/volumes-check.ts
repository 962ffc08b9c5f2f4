import type { Instance } from '../../../src/machines/services/instance.ts';
import { ServicesHarness } from '../../fixtures/services-harness.ts';

/*
 * Checks the placement of services that stop before their replacement starts. Such services may
 * keep a volume on their node.
 */

const formatNodes = (instances: readonly Instance[]): string =>
  instances.map(({ node = 'nowhere' }) => node).join();

const servers = ['n0', 'n1', 'n2'];

/** Deploys two healthy stop-first replicas on a cluster of three nodes. */
function deployDatabases(): ServicesHarness {
  const log = new ServicesHarness();
  log.renewNodes(servers);
  log.deploy(2, 'shop', { order: 'stopFirst' });
  log.report('healthy');
  return log;
}

/** Checks that a restart keeps each instance on its node. */
export function checkRestartPlacement(): string | undefined {
  const log = deployDatabases();
  const nodesBefore = formatNodes(log.instances);
  log.restartDeployment();
  for (let step = 0; step < 4; step += 1) {
    for (const instance of log.instances) {
      if (instance.state === 'stopping') log.report('ended', '', 'shop', instance);
      if (instance.state === 'starting') log.report('healthy', '', 'shop', instance);
    }
  }
  const nodesAfter = formatNodes(log.instances);
  return nodesAfter === nodesBefore
    ? undefined
    : `the instances moved from ${nodesBefore} to ${nodesAfter}`;
}

/** Checks that instances fenced during a brief outage restart on the same nodes. */
export function checkOutagePlacement(): string | undefined {
  const log = deployDatabases();
  const nodesBefore = formatNodes(log.instances);
  log.report('givenUp');
  log.wallMs += 2500;
  log.renewNodes(servers);
  const nodesAfter = formatNodes(log.instances.filter(({ state }) => state === 'starting'));
  return nodesAfter === nodesBefore
    ? undefined
    : `the instances moved from ${nodesBefore} to ${nodesAfter}`;
}

/** Checks that an instance is rescheduled immediately when its agent leaves. */
export function checkAgentLeave(): string | undefined {
  const log = deployDatabases();
  const [{ id, node = '' } = { id: '' }] = log.instances;
  log.leave(node);
  const current = log.instances.find(instance => instance.id === id);
  const isElsewhere = current?.state === 'starting' && current.node !== node;
  return isElsewhere
    ? undefined
    : `after ${node} left, the instance is ${current?.state} on ${current?.node}`;
}

/** Checks that a failing replica does not block draining another replica's node. */
export function checkDrain(): string | undefined {
  const log = deployDatabases();
  const [failing, other] = log.instances;
  if (failing === undefined || other?.node === undefined) return 'expected two placed instances';
  log.report('ended', 'it fails', 'shop', failing);
  log.drain(other.node);
  const { state } = log.instances.find(({ id }) => id === other.id) ?? {};
  return state === 'stopping'
    ? undefined
    : `the instance on the draining node is ${state}, expected stopping`;
}
