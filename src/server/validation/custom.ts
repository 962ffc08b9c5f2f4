import { scanJson } from '../../common/codec/scan-json.ts';
import { jsonDepthMax } from '../../machines/runtime/input-rules.ts';
import { invalidJson, type Validators, type Violation } from './fields.ts';

export const machineValidators: Validators = {
  'custom.call': ({ input }) => validateMachineInput(input),
};

function validateMachineInput(input: string | undefined): Violation {
  if (input === undefined) return undefined;
  const jsonScan = scanJson(Buffer.from(input));
  if (!jsonScan.isValid) return invalidJson('input', jsonScan.errorOffset);
  if (jsonScan.depth <= jsonDepthMax) return undefined;
  return `input has ${jsonScan.depth} nested levels, expected at most ${jsonDepthMax}`;
}
