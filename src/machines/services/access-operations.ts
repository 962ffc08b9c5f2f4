import { count, text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import { Aborted } from '../contract/draft.ts';
import { operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { needs } from '../contract/permission.ts';
import { remedy } from '../contract/when-full.ts';
import { allowListFields } from './allow-lists.ts';
import { requester } from './deploy.ts';
import { servicesSlot } from './state.ts';
import { serviceNameCodec } from './unit.ts';

export const programMaxBytes = 200;

/**
 * Authorizes and audits a command in an instance. The instance's agent submits it with the caller's
 * token, and starts the command once it has been applied.
 */
const exec = operation({
  code: 70,
  since: featureLevels.serviceExec,
  input: {
    deployment: serviceNameCodec,
    service: serviceNameCodec,
    instance: serviceNameCodec,
    epoch: count(),
    /** The arguments stay out of the log, because they often hold passwords. */
    program: text({ max: programMaxBytes }),
    by: requester,
  },
  output: {},
  permission: needs.execInServices,
  proposedBy: 'client',
  isAudited: true,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { deployment, service, instance: id, epoch }) => {
    const instance = draft.get(servicesSlot).instances.get(id);
    // The caller supplies the names, and must not be able to falsify the audit record.
    if (instance?.deployment !== deployment || instance.epoch !== epoch)
      throw new Aborted('instanceNotFound');
    draft.require(instance.services.includes(service), 'serviceNotFound');
    return {};
  },
  text: ({ deployment, service, instance, program, by }) =>
    `EXEC ${[deployment, service, instance, program].map(quoteToken).join(' ')} BY ${quoteToken(by)}`,
});

/** An agent publishes its server's allow list. */
const publishAllowList = operation({
  code: 71,
  since: featureLevels.publishedAllowLists,
  input: allowListFields,
  output: {},
  permission: needs.server,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedy,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { node, allow }) => {
    const state = draft.get(servicesSlot);
    let { allowLists } = state;
    for (const [name] of state.allowLists.entries())
      if (!state.nodes.has(name)) allowLists = allowLists.without(name);
    draft.set(servicesSlot, { ...state, allowLists: allowLists.with(node, { node, allow }) });
    return {};
  },
  text: ({ node }) => `ALLOW ${quoteToken(node)}`,
});

export const accessOperations = { exec, publishAllowList };
