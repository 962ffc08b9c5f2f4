import { count, flag, list, optional, text } from '../../../common/codec/codecs.ts';
import { featureLevels } from '../../../common/feature-levels.ts';
import { quoteToken } from '../../../common/tokenize.ts';
import { type QueryContext, query, stepwiseOperation } from '../../contract/machine.ts';
import { noResultBytes } from '../../contract/memory-estimate.ts';
import { needs } from '../../contract/permission.ts';
import { remedy, remedyWithReserve } from '../../contract/when-full.ts';
import { requester } from '../deploy.ts';
import { Fleet } from '../fleet.ts';
import { forgetDeployment } from '../scheduling/scheduling-rules.ts';
import type { ServicesState } from '../state.ts';
import { nodeNameCodec, serviceNameCodec } from '../unit.ts';
import { changeFleet, estimateFleetChange } from '../update.ts';
import { type ListedCopy, listCopies, listedCopyCodec, recordInventory } from './inventory.ts';
import { deleteCopies, removeVolumes } from './removal.ts';
import { reportedCopyCodec, storedCopyCodec } from './stored-copy.ts';
import { volumeNameMaxBytes } from './volume.ts';

/** Limit on each list of a report. An agent sends the rest in its next one. */
export const reportedCopiesMax = 100;
export const copySelectorMaxBytes = 2 * volumeNameMaxBytes;
const reportedCopiesCodec = list(reportedCopyCodec, { max: reportedCopiesMax });

const reportOperation = stepwiseOperation({
  code: 40,
  since: featureLevels.keptVolumes,
  input: { node: nodeNameCodec, present: reportedCopiesCodec, gone: reportedCopiesCodec },
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  *apply(draft, report) {
    yield* changeFleet(draft, fleet => recordInventory(fleet, report));
    return {};
  },
  text: ({ node, present, gone }) =>
    `VOLUMES ON ${quoteToken(node)} ${present.length} PRESENT ${gone.length} GONE`,
});

const removeOperation = stepwiseOperation({
  code: 41,
  since: featureLevels.keptVolumes,
  input: {
    deployment: serviceNameCodec,
    /** A volume's name or a copy's ID. Undefined selects all copies that are not in use. */
    volume: optional(text({ min: 1, max: copySelectorMaxBytes })),
    by: requester,
  },
  output: { removed: list(listedCopyCodec) },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { deployment, volume }) =>
    changeFleet(draft, fleet => ({ removed: removeVolumes(fleet, deployment, volume) })),
  text: ({ deployment, volume, by }) =>
    `DELETE ${volume === undefined ? 'UNUSED VOLUMES' : `VOLUME ${quoteToken(volume)}`} OF ${quoteToken(deployment)} BY ${quoteToken(by)}`,
});

/** Removes a deployment and deletes all its volumes. Changes nothing if there is no deployment. */
const removeWithVolumesOperation = stepwiseOperation({
  code: 42,
  since: featureLevels.keptVolumes,
  input: { name: serviceNameCodec, by: requester },
  output: { wasThere: flag },
  permission: needs.deployServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: estimateFleetChange,
  apply: (draft, { name }) =>
    changeFleet(draft, fleet => {
      if (fleet.deployment(name) === undefined) return { wasThere: false };
      fleet.setDeployment(name, undefined);
      forgetDeployment(fleet, name, draft.level);
      deleteCopies(fleet, name, listCopies(fleet, name));
      return { wasThere: true };
    }),
  text: ({ name, by }) => `UNDEPLOY ${quoteToken(name)} WITH VOLUMES BY ${quoteToken(by)}`,
});

export const inventoryOperations = {
  reportVolumes: reportOperation,
  removeVolumes: removeOperation,
  removeWithVolumes: removeWithVolumesOperation,
};

/** Lists the copies of all volumes. A page ends with the deployment that reaches `limit`. */
const copiesQuery = query({
  input: {
    deployment: optional(serviceNameCodec),
    start: optional(serviceNameCodec),
    limit: count({ min: 1, max: 1000 }),
  },
  output: { copies: list(listedCopyCodec), next: optional(serviceNameCodec) },
  permission: needs.readServices,
  cost: ({ volumes, storedCopies }: ServicesState) => volumes.size + storedCopies.size,
  execute: (state: ServicesState, { deployment, start = '', limit }, context: QueryContext) => {
    const fleet = new Fleet(state, { ...context, term: 0 }, () => 0, featureLevels.keptVolumes);
    const owners = [...state.volumes.values(), ...state.storedCopies.values()];
    const names = [...new Set(owners.map(owner => owner.deployment))]
      .filter(name => name >= start && (deployment ?? name) === name)
      .sort((a, b) => (a < b ? -1 : 1));
    let copies: readonly ListedCopy[] = [];
    for (const name of names) {
      if (copies.length >= limit) return { copies, next: name };
      copies = copies.concat(listCopies(fleet, name));
    }
    return { copies, next: undefined };
  },
});

/** Returns what a node's agent has reported, and which of those copies it must delete. */
const storedCopiesQuery = query({
  input: { node: nodeNameCodec },
  output: { copies: list(storedCopyCodec) },
  permission: needs.server,
  cost: ({ storedCopies }: ServicesState) => storedCopies.size,
  execute: ({ storedCopies }: ServicesState, { node }) => ({
    copies: storedCopies.values().filter(copy => copy.node === node),
  }),
});

export const inventoryQueries = { volumeCopies: copiesQuery, storedCopies: storedCopiesQuery };
