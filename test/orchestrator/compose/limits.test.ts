import test from 'ava';
import { readFiles } from './projects.ts';

/* Tests that the reader stops early on small documents that expand to a large deployment. */

const createMap = (count: number, prefix: string, create: (index: number) => unknown) =>
  Object.fromEntries(Array.from({ length: count }, (_, index) => [prefix + index, create(index)]));
const toFiles = (document: object) => ({ 'compose.yaml': JSON.stringify(document) });

test('the aliases of a service are limited, and count once for each network', t => {
  const read = (networkCount: number, aliases: readonly string[]) => {
    const networks = createMap(networkCount, 'n', () => ({}));
    const web = { image: 'a', links: [`db:${aliases.join(':')}`] };
    return readFiles(t, toFiles({ services: { db: { image: 'a', networks }, web }, networks }));
  };
  const aliases = Object.keys(createMap(1000, 'a', () => 0));
  t.deepEqual(read(2, aliases).errors, []);
  for (const { kind, errors } of [read(100, aliases), read(1, ['a'.repeat(40_000)])]) {
    t.is(kind, 'tooLarge');
    t.regex(errors.join(), /aliases of "services.db" .* exceed 32 KiB/);
  }
});

test('volume options count toward the size of the deployment once for each unit', t => {
  const volumes = { data: { driver_opts: { note: 'x'.repeat(900_000) } } };
  const services = createMap(20, 's', () => ({ image: 'a', volumes: ['data:/data'] }));
  const { kind, errors } = readFiles(t, toFiles({ services, volumes }));
  t.is(kind, 'tooLarge');
  t.regex(errors.join(), /the deployment is larger than 3072 KiB/);
});

test('a chain of volumes_from stops at the first service with too many mounts', t => {
  const read = (mountCount: number) => {
    const chain = createMap(3, 's', index => ({ image: 'a', volumes_from: [`s${index + 1}:ro`] }));
    const volumes = Object.keys(createMap(mountCount, '/m', () => 0));
    return readFiles(t, toFiles({ services: { ...chain, s3: { image: 'a', volumes } } }));
  };
  const { services } = read(100);
  t.is(services['s0']?.mounts.filter(({ isReadOnly }) => isReadOnly).length, 100);
  t.false(services['s3']?.mounts.some(({ isReadOnly }) => isReadOnly));
  const { errors } = read(101);
  t.is(errors.length, 1);
  t.regex(errors.join(), /"services.s2" has 101 mounts .* at most 100/);
});
