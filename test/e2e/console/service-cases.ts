import { until } from '../../fixtures/until.ts';
import type { ConsoleSuite } from './console-suite.ts';
import { markup } from './console-tab.ts';

type Instance = { readonly id: string; readonly node: string; readonly state: string };
type Deployment = { readonly services: readonly { readonly instances: readonly Instance[] }[] };

const program = `console.log('started ${markup}'); setInterval(() => {}, 1000)`;
const composeFile = {
  name: 'shop',
  ServiceType: 'Process',
  services: { web: { command: ['node', '-e', program], stop_grace_period: '200ms' } },
};

export function addServiceTests({ consoleTest, api }: ConsoleSuite): void {
  const waitForInstances = (count: number, accept: (instance: Instance) => boolean = () => true) =>
    until(
      `${count} healthy instances`,
      async () => {
        const instances = (await api<Deployment>('GET /v1/deployments/shop')).services[0]
          ?.instances;
        const isSettled = instances?.every(one => one.state === 'healthy' && accept(one));
        return instances?.length === count && isSettled === true && instances;
      },
      90_000,
    );

  consoleTest(
    'a service shows its logs and placement, and can be moved, drained and scaled',
    async (tab, t) => {
      await tab.follow('Services', 'Nodes');
      await tab
        .row('Nodes', /open.*(?<!no )process/)
        .nth(2)
        .waitFor();
      await api('POST /v1/deployments', composeFile);
      tab.expectFailedRequests(/404.*\/v1\/deployments\/shop/);
      await tab.follow('Deployments');
      await tab.row('Deployments', /healthy.*web/).waitFor();
      await tab.review('deployments');
      await tab.follow('shop');
      await tab.see(`started ${markup}`, tab.panel('Logs'));
      await tab.page.getByRole('combobox', { name: 'Service' }).selectOption('web');
      await tab.page.getByRole('combobox', { name: 'Period' }).selectOption('10m');
      await tab
        .panel('Logs')
        .getByText(/\dZ web \S+ \| started/)
        .waitFor();

      const [first] = await waitForInstances(1);
      const target = first?.node === 'n0' ? 'n1' : 'n0';
      await tab.button(`Move ${first?.id}`).click();
      await tab.dialog.getByRole('combobox').selectOption(target);
      await tab.submit('Move');
      await waitForInstances(1, ({ node }) => node === target);
      await tab.confirm('Scale web', 'Scale', { Replicas: '2' });
      await tab.see('2 of 2 healthy');
      await tab.review('deployment');

      await tab.follow('Nodes');
      await tab.confirm(`Drain ${target}`, 'Drain');
      await tab.row('Nodes', new RegExp(`${target}.*draining`)).waitFor();
      await tab.button('Cordon n2').click();
      await tab.row('Nodes', /n2.*cordoned/).waitFor();
      await tab.review('nodes');
      await tab.button('Uncordon n2').click();
      const drained = await waitForInstances(2, ({ node }) => node !== target);
      await tab.follow('Placements');
      await tab.row('Placements', `${target} → `).first().locator('summary').click();
      await tab.row('Placements', `${target} → `).getByText('excluded').first().waitFor();
      await tab.review('placements');

      await tab.follow('Deployments', 'shop');
      t.true(await tab.button('Roll back').isDisabled());
      await tab.confirm('Scale web', 'Scale', { Replicas: '1' });
      await waitForInstances(1);
      await tab.confirm('Restart');
      await waitForInstances(1, ({ id }) => drained.every(old => old.id !== id));
      await tab.confirm('Remove');
      await tab.see('No deployments');
      t.like(await api('GET /v1/deployments'), { deployments: [] });
    },
  );

  consoleTest('a one-off service that succeeded reads as completed', async (tab, t) => {
    const services = { migrate: { command: ['node', '-e', '0'], restart: 'no' } };
    await api('POST /v1/deployments', { ...composeFile, name: 'once', services });
    await tab.follow('Services', 'Deployments');
    await tab.row('Deployments', /once.*completed/).waitFor();
    tab.expectFailedRequests(/404.*\/v1\/deployments\/once/);
    await tab.follow('once');
    await tab.see('1 of 1 completed');
    await t.notThrowsAsync(api('DELETE /v1/deployments/once'));
  });
}
