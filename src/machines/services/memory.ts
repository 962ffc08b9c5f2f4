import { TreeWeigher } from '../../common/collections/btree-weight.ts';
import { stringBytes, sumBytes } from '../contract/memory-estimate.ts';
import type { PublishedAllowList } from './allow-lists.ts';
import type { DeploymentImages } from './images/pin.ts';
import type { Instance } from './instance.ts';
import type { Decision, Deployment, Plan, ServicesState } from './state.ts';
import type { Unit } from './unit.ts';
import type { Update } from './updates/record.ts';
import type { StoredCopy } from './volumes/stored-copy.ts';
import type { Volume } from './volumes/volume.ts';

const recordOverheadBytes = 600;
/** Estimated memory of one port, constraint, address, node score or leader record. */
const listItemBytes = 160;
const bytesPerNode = 8192;

/** Estimated memory of all deployments, instances, nodes and placement decisions. */
export const servicesMemoryBytes = (state: ServicesState): number =>
  state.deployments.weigh(deploymentWeigher) +
  state.instances.weigh(instanceWeigher) +
  state.decisions.weigh(decisionWeigher) +
  state.volumes.weigh(volumeWeigher) +
  state.updates.weigh(updateWeigher) +
  state.storedCopies.weigh(copyWeigher) +
  state.allowLists.weigh(allowListWeigher) +
  state.images.weigh(imagesWeigher) +
  state.nodes.size * bytesPerNode +
  state.leaders.size * listItemBytes;

const unitBytes = ({ content, services, publishes, constraints }: Unit): number =>
  recordOverheadBytes +
  content.length +
  sumBytes(services, stringBytes) +
  (publishes.length + constraints.length) * listItemBytes;

const planBytes = (plan: Plan | undefined): number =>
  plan ? plan.source.length + sumBytes(plan.units, ({ unit }) => unitBytes(unit)) : 0;

const deploymentWeigher = new TreeWeigher<Deployment>(
  ({ plan, before }) => recordOverheadBytes + planBytes(plan) + planBytes(before),
);

const instanceWeigher = new TreeWeigher<Instance>(
  ({ message, services, addresses }) =>
    recordOverheadBytes +
    message.length +
    sumBytes(services, stringBytes) +
    addresses.length * listItemBytes,
);

const allowListWeigher = new TreeWeigher<PublishedAllowList>(
  ({ allow }) => recordOverheadBytes + (allow?.length ?? 0),
);

const imagesWeigher = new TreeWeigher<DeploymentImages>(({ pins }) =>
  sumBytes(
    pins,
    ({ digest = '', ids }) =>
      recordOverheadBytes + stringBytes(digest) + sumBytes(ids, stringBytes),
  ),
);

const decisionWeigher = new TreeWeigher<Decision>(
  ({ scores }) => recordOverheadBytes + scores.length * listItemBytes,
);

const updateWeigher = new TreeWeigher<Update>(({ units }) =>
  sumBytes(
    units,
    ({ steps, failure }) =>
      recordOverheadBytes + steps.length * listItemBytes + (failure?.message.length ?? 0),
  ),
);

const volumeWeigher = new TreeWeigher<Volume>(
  ({ name, services }) =>
    recordOverheadBytes + 2 * stringBytes(name) + sumBytes(services, stringBytes),
);

const copyWeigher = new TreeWeigher<StoredCopy>(
  ({ name, engineName }) => recordOverheadBytes + 2 * stringBytes(name) + stringBytes(engineName),
);
