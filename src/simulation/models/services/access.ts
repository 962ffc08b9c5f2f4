import type { MachineModel } from '../model.ts';
import { ServicesDraft } from './data.ts';

/** The reference model of the operations that concern access to services. */
export const accessOperations: Pick<
  MachineModel<'services'>['operations'],
  'services.exec' | 'services.publishAllowList'
> = {
  'services.exec': (draft, { deployment, service, instance, epoch }) => {
    const target = new ServicesDraft(draft).get(instance);
    draft.require(target?.deployment === deployment && target.epoch === epoch, 'instanceNotFound');
    draft.require(target?.services.includes(service) === true, 'serviceNotFound');
    return {};
  },
  // No operation or query reads the allow lists.
  'services.publishAllowList': () => ({}),
};
