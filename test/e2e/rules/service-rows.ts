import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../../fixtures/until.ts';
import { type Row, row, type Scene } from './row.ts';

type Project = { readonly compose: object; readonly path: string };

const noServices = { skip: 'it has no services' } as const;
const toCompose = (name: string, services: object) => ({
  name,
  'x-service-type': 'Mock',
  services,
});

/** Deploys `services` in place of `web` and `mail`. */
const deploy = (services: object, confirm?: true) =>
  ({
    async prepare({ client, name, folder }: Scene): Promise<Project> {
      const deployed = toCompose(name, { web: {}, mail: {} });
      await until('the agent', () => client.services.deploy(deployed).catch(() => false));
      const [compose, path] = [toCompose(name, services), join(folder, `${name}.yaml`)];
      writeFileSync(path, JSON.stringify(compose));
      return { compose, path };
    },
    list: async ({ client, name }: Scene) =>
      (await client.services.get(name))?.services.map(service => service.name).sort() ?? [],
    http: ({ compose }: Project) =>
      ['POST', `/v1/deployments${confirm ? '?confirm=true' : ''}`, compose] as const,
    sdk: ({ client }: Pick<Scene, 'client'>, { compose }: Project) =>
      client.services.deploy(compose, { confirm }),
    cli: ({ path }: Project) => ['deploy', path, ...(confirm ? ['--yes'] : [])],
    bullmq: noServices,
    etcd: noServices,
  }) as const;

export const serviceRows: readonly Row[] = [
  row({
    title: 'a deploy that replaces every service of its name is refused',
    ...deploy({ wiki: {} }),
    refusal: { code: 'unconfirmedLoss', reason: /whose services are all different/ },
    remains: ['mail', 'web'],
  }),
  row({
    title: 'a confirmed deploy replaces every service',
    ...deploy({ wiki: {} }, true),
    remains: ['wiki'],
  }),
  row({
    title: 'a deploy that removes the service of an inactive profile is refused',
    ...deploy({ web: {}, mail: { profiles: ['all'] } }),
    refusal: { code: 'unconfirmedLoss', reason: /inactive profile \(mail\)/ },
    remains: ['mail', 'web'],
  }),
];
