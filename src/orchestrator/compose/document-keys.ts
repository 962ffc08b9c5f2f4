import { z } from 'zod';
import { unitsPerDeploymentMax } from '../../machines/services/unit.ts';
import { absolutePathSchema, composeNameSchema } from '../spec/field-rules.ts';
import { composeObject, ignoredKey, refusedKey, supportedKey } from './keys.ts';
import { namedMap, namedMapOrList } from './names.ts';
import { serviceSchema } from './service-keys.ts';

const engineDefaultsNote = "the container engine's defaults apply";
const volumeSchema = composeObject({
  driver: supportedKey(
    z.literal('local', { error: 'expected "local"' }).optional(),
    'only `local`',
  ),
  driver_opts: refusedKey('host isolation'),
  external: refusedKey('self-contained'),
  labels: ignoredKey(engineDefaultsNote),
  name: ignoredKey('volume names are generated per deployment'),
});

const networkSchema = composeObject({
  driver: supportedKey(
    z.enum(['bridge', 'overlay'], { error: 'expected "bridge"' }).optional(),
    'only `bridge`',
  ),
  driver_opts: refusedKey('host isolation'),
  external: refusedKey('self-contained'),
  internal: ignoredKey('services have the same network access as their server'),
  attachable: ignoredKey('only services in this file can join the network'),
  enable_ipv4: ignoredKey(engineDefaultsNote),
  enable_ipv6: ignoredKey(engineDefaultsNote),
  ipam: ignoredKey(engineDefaultsNote),
  labels: ignoredKey(engineDefaultsNote),
  name: ignoredKey('network names are generated per deployment'),
});

const secretOrConfigSchema = composeObject({
  file: supportedKey(absolutePathSchema, 'an allowed path on the servers'),
  environment: refusedKey('self-contained'),
  external: refusedKey('self-contained'),
  content: refusedKey('self-contained'),
  template_driver: refusedKey('self-contained'),
  labels: ignoredKey('secrets and configs are mounted as plain files'),
  name: ignoredKey('secrets and configs are mounted as plain files'),
});

export const composeDocumentSchema = composeObject({
  name: supportedKey(composeNameSchema.optional(), 'the deployment name'),
  ServiceType: supportedKey(
    z.enum(['Docker', 'Process', 'Kubernetes', 'Mock'], {
      error: 'expected "Docker", "Process", "Kubernetes" or "Mock"',
    }),
    'the driver: `Docker`, `Process`, `Kubernetes` or `Mock` (runs nothing)',
  ),
  services: supportedKey(
    namedMap(serviceSchema, 'expected an object of services')
      .refine(services => Object.keys(services).length > 0, {
        error: 'expected at least one service',
      })
      .refine(services => Object.keys(services).length <= unitsPerDeploymentMax, {
        error: `expected at most ${unitsPerDeploymentMax} services`,
      }),
  ),
  volumes: supportedKey(namedMapOrList('volumes', volumeSchema).default({})),
  networks: supportedKey(namedMapOrList('networks', networkSchema).default({})),
  secrets: supportedKey(namedMapOrList('secrets', secretOrConfigSchema).default({})),
  configs: supportedKey(namedMapOrList('configs', secretOrConfigSchema).default({})),
  'x-split': supportedKey(
    z.literal('service', { error: 'expected "service"' }).optional(),
    '`service`: places each service independently',
  ),
  version: ignoredKey('the Compose format is no longer versioned'),
  include: refusedKey('self-contained'),
});
export type ComposeDocument = z.output<typeof composeDocumentSchema>;
