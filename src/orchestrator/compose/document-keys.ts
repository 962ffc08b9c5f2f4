import { z } from 'zod';
import { unitsMax } from '../../machines/services/unit.ts';
import { absolutePath, composeName } from '../spec/field-rules.ts';
import { ignored, keys, refused, supported } from './keys.ts';
import { listed, named } from './names.ts';
import { serviceKeys } from './service-keys.ts';

const ownMaking = 'it is as the engine makes it';
const volumeKeys = keys({
  driver: supported(z.literal('local', { error: 'expected "local"' }).optional(), 'only `local`'),
  driver_opts: refused('own namespaces'),
  external: refused('whole document'),
  labels: ignored(ownMaking),
  name: ignored('each deployment has volumes of its own'),
});

const networkKeys = keys({
  driver: supported(
    z.enum(['bridge', 'overlay'], { error: 'expected "bridge"' }).optional(),
    'only `bridge`',
  ),
  driver_opts: refused('own namespaces'),
  external: refused('whole document'),
  internal: ignored('services reach what their server reaches'),
  attachable: ignored('only services of the document are in it'),
  enable_ipv4: ignored(ownMaking),
  enable_ipv6: ignored(ownMaking),
  ipam: ignored(ownMaking),
  labels: ignored(ownMaking),
  name: ignored('each deployment has networks of its own'),
});

const fileKeys = keys({
  file: supported(absolutePath, 'an allowed path of the servers'),
  environment: refused('whole document'),
  external: refused('whole document'),
  content: refused('whole document'),
  template_driver: refused('whole document'),
  labels: ignored('it is a file'),
  name: ignored('it is a file'),
});

export const documentKeys = keys({
  name: supported(composeName.optional(), 'of the deployment'),
  ServiceType: supported(
    z.enum(['Docker', 'Process', 'Kubernetes', 'Mock'], {
      error: 'expected "Docker", "Process", "Kubernetes" or "Mock"',
    }),
    'what runs it: `Docker`, `Process` or `Kubernetes`; `Mock` only says that it does',
  ),
  services: supported(
    named(serviceKeys, 'expected an object of services')
      .refine(services => Object.keys(services).length > 0, {
        error: 'expected at least one service',
      })
      .refine(services => Object.keys(services).length <= unitsMax, {
        error: `expected at most ${unitsMax} services`,
      }),
  ),
  volumes: supported(listed('volumes', volumeKeys).default({})),
  networks: supported(listed('networks', networkKeys).default({})),
  secrets: supported(listed('secrets', fileKeys).default({})),
  configs: supported(listed('configs', fileKeys).default({})),
  'x-split': supported(
    z.literal('service', { error: 'expected "service"' }).optional(),
    '`service`: each service goes its own way',
  ),
  version: ignored('there is only one'),
  include: refused('whole document'),
});
export type ComposeDocument = z.output<typeof documentKeys>;
