import { z } from 'zod';
import { integerParam } from '../core/fields.ts';
import { checkReadOptions, readOptionFields } from '../kv/key-parameters.ts';
import { machineName } from './call-fields.ts';

export const minVersionParam = integerParam({ min: 1, max: Number.MAX_SAFE_INTEGER }).optional();

export const queryNamesSchema = z.strictObject({ machine: machineName, query: machineName });
export const queryParametersSchema = z
  .strictObject({ ...readOptionFields, minVersion: minVersionParam })
  .superRefine(checkReadOptions);
