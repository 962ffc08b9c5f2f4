import { z } from 'zod';
import { parseHost } from '../../../common/addresses.ts';
import { portMax } from '../../../common/network.ts';
import { shortOrLongList } from './collections.ts';
import { oneOf, optionalTextSchema } from './scalars.ts';
import { composeObject, ignoredKey, supportedKey } from './support.ts';

const portsPerRangeMax = 1000;
const portRangeError = 'expected a port from 1 to 65535, or a range such as "8000-8010"';

export type PortRange = { readonly first: number; readonly count: number };

/** Parses `80` or `8000-8010`. */
const portRangeSchema = z
  .union([z.number(), z.string()], { error: portRangeError })
  .transform((value): PortRange => {
    const [, first = 0, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(`${value}`) ?? [];
    return { first: Number(first), count: Number(last) - Number(first) + 1 };
  })
  .refine(({ first, count }) => first >= 1 && count >= 1 && first + count - 1 <= portMax, {
    error: portRangeError,
  })
  .refine(({ count }) => count <= portsPerRangeMax, {
    error: `expected at most ${portsPerRangeMax} ports`,
  });

const protocolSchema = z.preprocess(
  value => (typeof value === 'string' ? value.toLowerCase() : value),
  oneOf('tcp', 'udp'),
);

/** Expands the short syntax `127.0.0.1:8080:80/tcp`, in which only the target port is required. */
function expandPort(shortSyntax: string): object {
  const [address = '', ...protocol] = shortSyntax.split('/');
  const parts = address.split(':');
  const [target, published] = [parts.pop(), parts.pop()];
  const host = parts.join(':');
  return {
    target,
    published,
    host_ip: parseHost(host) ?? host,
    protocol: protocol.join('/') || undefined,
  };
}

/** Schema of `ports`, which maps ports on the servers to ports of the service. */
export const publishedPortsSchema = shortOrLongList(
  'expected a port such as "8080:80"',
  expandPort,
  composeObject({
    target: supportedKey(portRangeSchema),
    published: supportedKey(
      z.preprocess(
        value => (['', '0', 0].includes(value as string) ? undefined : value),
        portRangeSchema.optional(),
      ),
      'if omitted, only other services can reach the port; of a range for one target, the first is used',
    ),
    host_ip: supportedKey(
      optionalTextSchema.refine(host => host === undefined || parseHost(host) !== undefined, {
        error: 'expected an address such as 127.0.0.1',
      }),
      'needs `allow.addresses`, except for 127.0.0.1',
    ),
    protocol: supportedKey(protocolSchema.default('tcp'), '`tcp` or `udp`'),
    name: ignoredKey('port names are only descriptive'),
    app_protocol: ignoredKey('traffic is proxied unchanged'),
    mode: ignoredKey('every server proxies the port', 'ingress'),
  }).refine(({ target, published = target }) => [1, published.count].includes(target.count), {
    error: 'expected as many published ports as target ports',
    when: ({ issues }) => issues.length === 0,
  }),
);

const exposedPortsError = 'expected a list of ports';
const exposedPortSchema = z.preprocess(
  value => {
    const [range, protocol = 'tcp'] = String(value).split('/');
    // The engine accepts `8080:80` here and exposes 80.
    return { range: range?.replace(/^\d+:/, ''), protocol };
  },
  z.object({ range: supportedKey(portRangeSchema), protocol: supportedKey(protocolSchema) }),
);

/** Schema of `expose`. Yields the TCP ports, because UDP between services needs no declaration. */
export const exposedPortsSchema = z
  .array(exposedPortSchema, { error: exposedPortsError })
  .max(portsPerRangeMax, { error: exposedPortsError })
  .transform(ports => ports.flatMap(({ range, protocol }) => (protocol === 'tcp' ? range : [])));
