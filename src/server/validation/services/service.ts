import { linuxSignals } from '../../../common/linux-signals.ts';
import {
  absolutePathSchema,
  unsafeVariablePattern,
} from '../../../orchestrator/spec/field-rules.ts';
import type { ServiceSpec } from '../../../orchestrator/spec/unit-spec.ts';
import { invalidValue, type Violation, validateEach } from '../fields.ts';

/** Applies the rules for a service in a Compose file to the form that its driver receives. */
export function validateRuntime(service: ServiceSpec, driver: string): Violation {
  const { stopSignal, environment } = service;
  if (!Object.hasOwn(linuxSignals, stopSignal)) {
    return invalidValue('stopSignal', stopSignal, 'expected a signal such as "SIGTERM"');
  }
  for (const [name, value] of Object.entries(environment)) {
    if (!/^[^=\0]+$/.test(name) || value.includes('\0')) {
      return `environment.${name} is invalid: the name must not contain "=", and neither name nor value a NUL byte`;
    }
  }
  if (driver === 'process') return validateProcess(service);
  return driver === 'mock' ? undefined : validateContainer(service);
}

function validateProcess({ command, environment, workingFolder = '.' }: ServiceSpec): Violation {
  if (command.length === 0) return 'command is empty, expected a program and its arguments';
  const unsafeVariable = Object.keys(environment).find(name => unsafeVariablePattern.test(name));
  if (unsafeVariable !== undefined) {
    return `environment.${unsafeVariable} is not allowed for a process: it changes which code runs`;
  }
  if (!workingFolder.startsWith('/') && !workingFolder.split('/').includes('..')) return undefined;
  return invalidValue('workingFolder', workingFolder, 'expected a relative path without ".."');
}

function validateContainer({ image, mounts, files }: ServiceSpec): Violation {
  if (image === undefined) return 'image is missing, expected a container image';
  return (
    validateEach('mounts', mounts, validateMount) ??
    validateEach('files', files, ({ target }) => validatePath('target', target))
  );
}

function validateMount({ kind, source, target }: ServiceSpec['mounts'][number]): Violation {
  const violation = validatePath('target', target);
  if (violation !== undefined || kind !== 'folder') return violation;
  return validatePath('source', source);
}

function validatePath(field: string, path: string): Violation {
  const ruleMessage = absolutePathSchema.safeParse(path).error?.issues[0]?.message;
  return ruleMessage && invalidValue(field, path, ruleMessage);
}
