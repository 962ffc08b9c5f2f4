import test from 'ava';
import { isPreparation, startOrder } from '../../../src/orchestrator/drivers/start-order.ts';

const waiting = (name: string, ...others: readonly string[]) => ({
  name,
  after: others.map(service => ({ service, is: 'completed' as const })),
});
const namesOf = (services: readonly { readonly name: string }[]): string =>
  services.map(({ name }) => name).join(' ');

test('services start after their dependencies, otherwise in file order', t => {
  const services = [waiting('web', 'api', 'cache'), waiting('api', 'store'), waiting('cache')];
  t.is(namesOf(startOrder([...services, waiting('store')])), 'store api cache web');
  t.true(isPreparation(services, 'api'));
  t.false(isPreparation(services, 'web'));
});

test('startOrder rejects a dependency cycle and an unknown dependency', t => {
  const circle = [waiting('a', 'b'), waiting('b', 'c'), waiting('c', 'b')];
  t.throws(() => startOrder(circle), {
    message: 'the services a, b, c, b form a dependency cycle',
  });
  t.throws(() => startOrder([waiting('a', 'b')]), { message: /unknown service b/ });
});
