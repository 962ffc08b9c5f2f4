import type { Operation } from '../../../machines/runtime/registry.ts';
import { forgetDeployment } from '../../../machines/services/scheduling/scheduling-rules.ts';
import { claimVolumes } from '../../../machines/services/volumes/claims.ts';
import { listCopies, recordInventory } from '../../../machines/services/volumes/inventory.ts';
import { beginCopy, finishCopy } from '../../../machines/services/volumes/moves.ts';
import { moveWithoutData } from '../../../machines/services/volumes/operations.ts';
import { deleteCopies, removeVolumes } from '../../../machines/services/volumes/removal.ts';
import type { Random } from '../../core/random.ts';
import type { ModelDraft } from '../model-draft.ts';
import type { ServicesDraft } from './data.ts';

/* Models the operations that claim, move, report and delete volumes. */

type OperationOf<Name extends Operation['op']> = Extract<Operation, { readonly op: Name }>;
type Update = <Result>(draft: ModelDraft, change: (services: ServicesDraft) => Result) => Result;

export const modelVolumeOperations = (update: Update) => ({
  'services.claimVolumes': (draft: ModelDraft, request: OperationOf<'services.claimVolumes'>) =>
    update(draft, ({ view }) => claimVolumes(view, request)),
  'services.beginCopy': (
    draft: ModelDraft,
    { deployment, node }: OperationOf<'services.beginCopy'>,
  ) => ({
    move: update(draft, ({ view }) => beginCopy(view, deployment, node)),
  }),
  'services.finishCopy': (draft: ModelDraft, result: OperationOf<'services.finishCopy'>) => ({
    isCurrent: update(draft, ({ view }) => finishCopy(view, result)),
  }),
  'services.moveEmpty': (draft: ModelDraft, request: OperationOf<'services.moveEmpty'>) => {
    update(draft, ({ view }) => moveWithoutData(view, request));
    return {};
  },
  'services.reportVolumes': (draft: ModelDraft, report: OperationOf<'services.reportVolumes'>) => {
    update(draft, ({ view }) => recordInventory(view, report));
    return {};
  },
  'services.removeVolumes': (
    draft: ModelDraft,
    { deployment, volume }: OperationOf<'services.removeVolumes'>,
  ) => ({ removed: update(draft, ({ view }) => removeVolumes(view, deployment, volume)) }),
  'services.removeWithVolumes': (
    draft: ModelDraft,
    { name }: OperationOf<'services.removeWithVolumes'>,
  ) =>
    update(draft, ({ deployments, view }) => {
      if (!deployments.delete(name)) return { wasThere: false };
      forgetDeployment(view, name, draft.at.level);
      deleteCopies(view, name, listCopies(view, name));
      return { wasThere: true };
    }),
});

/** Returns a request to delete volumes, or an agent's report of a copy that has no record. */
export function randomInventoryOperation(random: Random, deployment: string): Operation {
  const copy = {
    deployment,
    driver: 'mock',
    name: 'data',
    replica: random.below(2),
    generation: 0,
    engineName: 'data',
    sizeBytes: random.below(100),
    message: '',
  };
  const node = random.pick(['n0', 'n1']);
  const volume = random.pick([undefined, 'data', `data@${node}`]);
  return random.pick<Operation>([
    { op: 'services.reportVolumes', node, present: [copy], gone: [] },
    { op: 'services.reportVolumes', node, present: [], gone: [copy] },
    { op: 'services.removeVolumes', deployment, volume, by: 'somebody' },
    { op: 'services.removeWithVolumes', name: deployment, by: 'somebody' },
  ]);
}
