import test from 'ava';
import { isPreparation, startOrder } from '../../../src/orchestrator/drivers/start-order.ts';

const waiting = (name: string, ...others: readonly string[]) => ({
  name,
  after: others.map(service => ({ service, is: 'completed' as const })),
});
const namesOf = (services: readonly { readonly name: string }[]): string =>
  services.map(({ name }) => name).join(' ');

test('services start behind those that they wait for, else in the order of the deployment', t => {
  const services = [waiting('web', 'api', 'cache'), waiting('api', 'store'), waiting('cache')];
  t.is(namesOf(startOrder([...services, waiting('store')])), 'store api cache web');
  t.true(isPreparation(services, 'api'));
  t.false(isPreparation(services, 'web'));
});

test('a circle has no order, nor does a service that is not there', t => {
  const circle = [waiting('a', 'b'), waiting('b', 'c'), waiting('c', 'b')];
  t.throws(() => startOrder(circle), { message: 'the services a, b, c, b wait for each other' });
  t.throws(() => startOrder([waiting('a', 'b')]), { message: /b, which is not there/ });
});
