import test from 'ava';
import {
  isInitService,
  sortByDependencies,
} from '../../../src/orchestrator/drivers/start-order.ts';

const withDependencies = (name: string, ...others: readonly string[]) => ({
  name,
  after: others.map(service => ({ service, is: 'completed' as const })),
});
const joinNames = (services: readonly { readonly name: string }[]): string =>
  services.map(({ name }) => name).join(' ');

test('sortByDependencies puts each service after its dependencies and otherwise keeps the declared order', t => {
  const services = [
    withDependencies('web', 'api', 'cache'),
    withDependencies('api', 'store'),
    withDependencies('cache'),
  ];
  t.is(
    joinNames(sortByDependencies([...services, withDependencies('store')])),
    'store api cache web',
  );
  t.true(isInitService(services, 'api'));
  t.false(isInitService(services, 'web'));
});

test('sortByDependencies rejects a dependency cycle and an unknown dependency', t => {
  const cycle = [
    withDependencies('a', 'b'),
    withDependencies('b', 'c'),
    withDependencies('c', 'b'),
  ];
  t.throws(() => sortByDependencies(cycle), {
    message: 'the services a, b, c, b form a dependency cycle',
  });
  t.throws(() => sortByDependencies([withDependencies('a', 'b')]), {
    message: /unknown service b/,
  });
});
