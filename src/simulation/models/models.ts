import type { MachineName } from '../../machines/runtime/registry.ts';
import * as list from './list.ts';
import type { AnyModel, MachineModel } from './model.ts';

type ModelsByName = { readonly [Name in MachineName as `${Name}Model`]: MachineModel<Name> };

/** All reference models, sorted by name. A state machine without a model is a compile error. */
export const models: readonly AnyModel[] = Object.values(list satisfies ModelsByName);
