import { unsafeVariablePattern } from '../spec/field-rules.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Reject } from './references.ts';

const containerOnlyKeys = [
  ...(['image', 'volumes', 'networks', 'tmpfs', 'secrets', 'configs'] as const),
  ...(['user', 'read_only', 'init'] as const),
];

/** Validates services of type `Process`, rejecting settings that need a container. */
export function checkProcesses({ services }: ComposeDocument, reject: Reject): void {
  for (const entry of Object.entries(services)) checkProcess(entry, reject);
}

function checkProcess([name, service]: NamedService, reject: Reject): void {
  const pathTo = (...path: readonly string[]) => ['services', name, ...path];
  const containerOnlyKey = containerOnlyKeys.find(key => isSet(service[key]));
  if (containerOnlyKey !== undefined) {
    const message =
      'is only for containers: a process has no image, mounts, networks or user of its own';
    reject(pathTo(containerOnlyKey), message);
  }
  if (service.command === undefined && service.entrypoint === undefined) {
    reject(pathTo('command'), 'is missing, expected the program and its arguments');
  }
  const unsafeVariable = Object.keys(service.environment).find(entry =>
    unsafeVariablePattern.test(entry),
  );
  if (unsafeVariable !== undefined) {
    reject(
      pathTo('environment', unsafeVariable),
      'is not allowed, because it can change which code runs',
    );
  }
  const workingDir = service.working_dir ?? '.';
  if (workingDir.startsWith('/') || workingDir.split('/').includes('..')) {
    reject(
      pathTo('working_dir'),
      'is outside the directory of the instance: expected a relative path such as "data"',
    );
  }
  if (service.healthcheck?.test?.[0] === 'CMD-SHELL') {
    reject(pathTo('healthcheck', 'test'), 'needs a shell: expected ["CMD", "program", "argument"]');
  }
}

const isSet = (value: unknown): boolean =>
  typeof value === 'object' && value !== null
    ? Object.keys(value).length > 0
    : value !== undefined && value !== false;
