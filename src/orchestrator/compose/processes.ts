import { decidingNames } from '../spec/field-rules.ts';
import type { ComposeDocument } from './document-keys.ts';
import type { NamedService } from './groups.ts';
import type { Refuse } from './references.ts';

const ofContainers = [
  ...(['image', 'volumes', 'networks', 'tmpfs', 'secrets', 'configs'] as const),
  ...(['user', 'read_only', 'init'] as const),
];

/** Validates services of type `Process`, rejecting settings that need a container. */
export function checkProcesses({ services }: ComposeDocument, refuse: Refuse): void {
  for (const one of Object.entries(services)) checkProcess(one, refuse);
}

function checkProcess([name, service]: NamedService, refuse: Refuse): void {
  const at = (...path: readonly string[]) => ['services', name, ...path];
  const foreign = ofContainers.find(key => isSaid(service[key]));
  if (foreign !== undefined) {
    const what =
      'is only for containers: a process has no image, mounts, networks or user of its own';
    refuse(at(foreign), what);
  }
  if (service.command === undefined && service.entrypoint === undefined) {
    refuse(at('command'), 'is missing, expected the program and its arguments');
  }
  const variable = Object.keys(service.environment).find(one => decidingNames.test(one));
  if (variable !== undefined) {
    refuse(at('environment', variable), 'is not allowed, because it can change which code runs');
  }
  const folder = service.working_dir ?? '.';
  if (folder.startsWith('/') || folder.split('/').includes('..')) {
    refuse(
      at('working_dir'),
      'is outside the directory of the instance: expected a relative path such as "data"',
    );
  }
  if (service.healthcheck?.test?.[0] === 'CMD-SHELL') {
    refuse(at('healthcheck', 'test'), 'needs a shell: expected ["CMD", "program", "argument"]');
  }
}

const isSaid = (value: unknown): boolean =>
  typeof value === 'object' && value !== null
    ? Object.keys(value).length > 0
    : value !== undefined && value !== false;
