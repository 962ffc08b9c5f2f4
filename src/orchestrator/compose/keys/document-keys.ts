import { z } from 'zod';
import { unitsPerDeploymentMax } from '../../../machines/services/unit.ts';
import { namedMap, namedMapOrList, textMapSchema } from './collections.ts';
import {
  booleanSchema,
  oneOf,
  optionalTextSchema,
  parseBoolean,
  scalarTextSchema,
} from './scalars.ts';
import { serviceSchema } from './service-keys.ts';
import {
  composeObject,
  guardedKey,
  ignoredKey,
  isObject,
  optInKey,
  refusedKey,
  supportedKey,
} from './support.ts';

const engineDefaultsNote = "the container engine's defaults apply";
const externalNameNote = 'only if `external`; other names are generated per deployment';

/** `true`, or the older form `{name: NAME}`. */
const externalSchema = z.preprocess(
  parseBoolean,
  z.union([z.boolean(), z.strictObject({ name: scalarTextSchema })], {
    error: 'expected true or false',
  }),
);

const volumeSchema = composeObject({
  driver: supportedKey(optionalTextSchema, 'needs `allow.volumeDrivers`, except for `local`'),
  driver_opts: optInKey(textMapSchema.default({}), 'volumeDrivers'),
  external: optInKey(externalSchema.default(false), 'externalVolumes'),
  name: supportedKey(optionalTextSchema, externalNameNote),
  labels: ignoredKey('volumes have only the labels of the cluster'),
});

const protectiveOptionPattern =
  /encrypted|isolate|enable_icc|host_binding|ip_masquerade|gateway_mode/;

const networkSchema = composeObject({
  driver: supportedKey(
    optionalTextSchema,
    '`bridge` or `overlay`; create any other on the servers and declare it `external`',
  ),
  driver_opts: guardedKey(engineDefaultsNote, {
    isHarmful: value =>
      isObject(value) && Object.keys(value).some(name => protectiveOptionPattern.test(name)),
    refusal:
      'remove the options that encrypt or confine traffic, and use `internal` or an address in `ports`',
  }),
  external: optInKey(externalSchema.default(false), 'externalNetworks'),
  name: supportedKey(optionalTextSchema, externalNameNote),
  internal: supportedKey(booleanSchema.default(false)),
  attachable: ignoredKey('only services in this file can join the network', false),
  enable_ipv4: ignoredKey(engineDefaultsNote, true),
  enable_ipv6: ignoredKey(engineDefaultsNote, false),
  ipam: ignoredKey(engineDefaultsNote),
  labels: ignoredKey(engineDefaultsNote),
});

const plainFileNote = 'secrets and configs are mounted as plain files';
const swarmNote = 'it needs Docker Swarm; use `file` or `environment`';
const fileKeys = {
  file: supportedKey(optionalTextSchema, 'for a path, see [Files](#files)'),
  environment: supportedKey(optionalTextSchema),
  external: refusedKey(swarmNote),
  template_driver: refusedKey(swarmNote),
  labels: ignoredKey(plainFileNote),
  name: ignoredKey(plainFileNote),
};
const secretSchema = composeObject({
  ...fileKeys,
  driver: refusedKey(swarmNote),
  driver_opts: refusedKey(swarmNote),
});
const configSchema = composeObject({
  ...fileKeys,
  content: supportedKey(scalarTextSchema.optional()),
});

const serviceTypeSchema = oneOf('Docker', 'Process', 'Kubernetes', 'Mock').optional();

export const composeDocumentSchema = composeObject({
  name: supportedKey(optionalTextSchema, 'the deployment name'),
  'x-service-type': supportedKey(
    serviceTypeSchema,
    'the driver: `Docker` (default), `Process`, `Kubernetes` or `Mock` (runs nothing)',
  ),
  ServiceType: supportedKey(
    serviceTypeSchema,
    'as `x-service-type`, but with [other rules](#files-with-servicetype)',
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
  include: supportedKey(z.never().optional(), 'only local files'),
  volumes: supportedKey(namedMapOrList('volumes', volumeSchema).default({})),
  networks: supportedKey(namedMapOrList('networks', networkSchema).default({})),
  secrets: supportedKey(namedMapOrList('secrets', secretSchema).default({})),
  configs: supportedKey(namedMapOrList('configs', configSchema).default({})),
  'x-split': supportedKey(
    oneOf('service').optional(),
    '`service`: with `ServiceType`, places each service independently',
  ),
  'x-fence': supportedKey(oneOf('keep').optional(), '`keep`: sets `x-fence` for every service'),
  version: ignoredKey('the Compose format is no longer versioned'),
  models: refusedKey('it needs a Docker plugin'),
});
export type ComposeDocument = z.output<typeof composeDocumentSchema>;
