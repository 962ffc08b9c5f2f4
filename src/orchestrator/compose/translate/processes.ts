import { unsafeVariablePattern } from '../../spec/field-rules.ts';
import { containerKeys } from '../keys/container-keys.ts';
import type { ComposeService } from '../keys/service-keys.ts';
import type { Project } from '../project/read-project.ts';
import { omitUnset, type ServiceSpecInput } from './container-settings.ts';

/** Keys that a process would need in order to work, or to be confined, as the user expects. */
const refusedKeys: readonly string[] = [
  ...['volumes', 'volumes_from', 'networks', 'tmpfs', 'secrets', 'configs'],
  ...['user', 'read_only', 'init'],
];
const ignoredKeys: readonly string[] = [
  // Docker Compose requires an image.
  'image',
  'build',
  'container_name',
  'links',
  ...Object.keys(containerKeys),
];

/** Validates a service that runs as a process, and reports settings that need a container. */
export function checkProcess(
  { report }: Project,
  [name, service]: readonly [string, ComposeService],
  { command = [], environment = {} }: ServiceSpecInput,
): void {
  const pathTo = (...path: readonly string[]): string[] => ['services', name, ...path];
  for (const key of Object.keys(omitUnset(service))) {
    if (ignoredKeys.includes(key)) {
      report.warn(pathTo(key), 'is ignored: it applies only to containers');
    } else if (refusedKeys.includes(key)) {
      const reason = 'a process has no mounts, networks or user of its own';
      report.error(pathTo(key), `is only for containers: ${reason}`);
    }
  }
  if (/^none$|:/.test(service.network_mode ?? ''))
    report.error(
      pathTo('network_mode'),
      "is only for containers: a process uses its server's network; remove the key",
    );
  if (!command[0])
    report.error(pathTo('command'), 'is missing, expected the program and its arguments');
  for (const variable of Object.keys(environment).filter(key => unsafeVariablePattern.test(key)))
    report.error(
      pathTo('environment', variable),
      'is not allowed, because it can change which code runs',
    );
  const workingDir = service.working_dir ?? '.';
  if (workingDir.startsWith('/') || workingDir.split('/').includes('..')) {
    report.error(
      pathTo('working_dir'),
      'is outside the directory of the instance: expected a relative path such as "data"',
    );
  }
  if (service.healthcheck?.test?.[0] === 'CMD-SHELL')
    report.error(
      pathTo('healthcheck', 'test'),
      'needs a shell: expected ["CMD", "program", "argument"]',
    );
}
