import { z } from 'zod';
import { unitsMax } from '../../machines/services/unit.ts';
import { absolutePath, composeName } from '../spec/field-rules.ts';
import { ignored, keys, refused, supported } from './keys.ts';
import { namedMap, namedMapOrList } from './names.ts';
import { serviceKeys } from './service-keys.ts';

const engineDefaults = "the container engine's defaults apply";
const volumeKeys = keys({
  driver: supported(z.literal('local', { error: 'expected "local"' }).optional(), 'only `local`'),
  driver_opts: refused('host isolation'),
  external: refused('self-contained'),
  labels: ignored(engineDefaults),
  name: ignored('volume names are generated per deployment'),
});

const networkKeys = keys({
  driver: supported(
    z.enum(['bridge', 'overlay'], { error: 'expected "bridge"' }).optional(),
    'only `bridge`',
  ),
  driver_opts: refused('host isolation'),
  external: refused('self-contained'),
  internal: ignored('services have the same network access as their server'),
  attachable: ignored('only services in this file can join the network'),
  enable_ipv4: ignored(engineDefaults),
  enable_ipv6: ignored(engineDefaults),
  ipam: ignored(engineDefaults),
  labels: ignored(engineDefaults),
  name: ignored('network names are generated per deployment'),
});

const fileKeys = keys({
  file: supported(absolutePath, 'an allowed path on the servers'),
  environment: refused('self-contained'),
  external: refused('self-contained'),
  content: refused('self-contained'),
  template_driver: refused('self-contained'),
  labels: ignored('secrets and configs are mounted as plain files'),
  name: ignored('secrets and configs are mounted as plain files'),
});

export const documentKeys = keys({
  name: supported(composeName.optional(), 'the deployment name'),
  ServiceType: supported(
    z.enum(['Docker', 'Process', 'Kubernetes', 'Mock'], {
      error: 'expected "Docker", "Process", "Kubernetes" or "Mock"',
    }),
    'the driver: `Docker`, `Process`, `Kubernetes` or `Mock` (runs nothing)',
  ),
  services: supported(
    namedMap(serviceKeys, 'expected an object of services')
      .refine(services => Object.keys(services).length > 0, {
        error: 'expected at least one service',
      })
      .refine(services => Object.keys(services).length <= unitsMax, {
        error: `expected at most ${unitsMax} services`,
      }),
  ),
  volumes: supported(namedMapOrList('volumes', volumeKeys).default({})),
  networks: supported(namedMapOrList('networks', networkKeys).default({})),
  secrets: supported(namedMapOrList('secrets', fileKeys).default({})),
  configs: supported(namedMapOrList('configs', fileKeys).default({})),
  'x-split': supported(
    z.literal('service', { error: 'expected "service"' }).optional(),
    '`service`: places each service independently',
  ),
  version: ignored('the Compose format is no longer versioned'),
  include: refused('self-contained'),
});
export type ComposeDocument = z.output<typeof documentKeys>;
