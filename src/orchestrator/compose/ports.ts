import { z } from 'zod';
import { parseHost } from '../../common/addresses.ts';
import { composeObject, ignoredKey, supportedKey } from './keys.ts';
import { shortOrLongList } from './lists.ts';

const portMax = 65_535;
const portsPerRangeMax = 1000;
const portRangeError = 'expected a port from 1 to 65535, or a range such as "8000-8010"';

/** Parses `80` or `8000-8010` into a list of ports. */
const portRangeSchema = z
  .union([z.number(), z.string()], { error: portRangeError })
  .transform(String)
  .refine(text => /^\d{1,5}(?:-\d{1,5})?$/.test(text), { error: portRangeError })
  .transform(text => {
    const [first = 0, last = first] = text.split('-').map(Number);
    return { first, last };
  })
  .refine(({ first, last }) => first >= 1 && last >= first && last <= portMax, {
    error: portRangeError,
  })
  .refine(({ first, last }) => last - first < portsPerRangeMax, {
    error: `expected at most ${portsPerRangeMax} ports`,
  })
  .transform(({ first, last }) =>
    Array.from({ length: last - first + 1 }, (_, index) => first + index),
  );

const protocolSchema = z.literal('tcp', {
  error: 'expected "tcp": other protocols are not proxied',
});
const shortSyntaxPattern =
  /^(?:(?:(?<host>\[[^\]]+\]|[^:]*|\w*:\w*:[\w:.]*):)?(?<published>[\d-]*):)?(?<target>[\d-]+)$/;

/** Expands the short syntax `127.0.0.1:8080:80/tcp`, in which only the target port is required. */
function expandPort(shortSyntax: string): object | undefined {
  const [ports = '', protocolName] = shortSyntax.split('/');
  const { host, published, target } = shortSyntaxPattern.exec(ports)?.groups ?? {};
  if (target === undefined) return undefined;
  return {
    target,
    ...(published === undefined || published === '' ? {} : { published }),
    ...(host === undefined || host === '' ? {} : { host_ip: parseHost(host) ?? host }),
    ...(protocolName === undefined ? {} : { protocol: protocolName }),
  };
}

const publishedPortError = 'expected a port such as "8080:80"';
/** Schema of `ports`, which maps ports on the servers to ports of the service. */
export const publishedPortsSchema = shortOrLongList(
  publishedPortError,
  expandPort,
  composeObject({
    target: supportedKey(portRangeSchema, 'the port of the service'),
    published: supportedKey(
      portRangeSchema.optional(),
      'if omitted, only other services can reach the port',
    ),
    host_ip: supportedKey(z.string({ error: 'expected an address' }).default('127.0.0.1')),
    protocol: supportedKey(protocolSchema.default('tcp'), 'only `tcp`'),
    name: ignoredKey('port names are only descriptive'),
    app_protocol: ignoredKey('traffic is proxied as plain TCP'),
    mode: ignoredKey('every server proxies the port'),
  }).refine(({ target, published = target }) => published.length === target.length, {
    error: 'expected as many published ports as target ports',
  }),
);

const exposedPortsError = 'expected a list of ports';
export const exposedPortsSchema = z
  .array(
    z.preprocess(
      value => (typeof value === 'string' ? value.replace(/\/tcp$/, '') : value),
      portRangeSchema,
    ),
    { error: exposedPortsError },
  )
  .max(portsPerRangeMax, { error: exposedPortsError })
  .transform(ranges => ranges.flat());
