import type { ServiceWork } from '../spec/unit-spec.ts';

/* How the services of one unit wait for each other. */

type Waiting = Pick<ServiceWork, 'name' | 'after'>;

/** Each service behind those that it waits for; else as they were written. */
export function startOrder<Service extends Waiting>(
  services: readonly Service[],
): readonly Service[] {
  const ordered = new Set<Service>();
  const visit = (service: Service, way: readonly string[]): void => {
    const { name, after } = service;
    if (way.includes(name)) {
      throw new Error(`the services ${[...way, name].join(', ')} wait for each other`);
    }
    for (const { service: wanted } of after) {
      const other = services.find(one => one.name === wanted);
      if (other === undefined) throw new Error(`${name} waits for ${wanted}, which is not there`);
      if (!ordered.has(other)) visit(other, [...way, name]);
    }
    ordered.add(service);
  };
  for (const service of services) if (!ordered.has(service)) visit(service, []);
  return [...ordered];
}

/**
 * Others wait for its end: that is no end of the unit, unless it fails. When any other service
 * ends, the unit does: nobody would miss a server that ended well, were the rest to go on.
 */
export const isPreparation = (services: readonly Waiting[], name: string): boolean =>
  services.some(({ after }) => after.some(one => one.service === name && one.is === 'completed'));
