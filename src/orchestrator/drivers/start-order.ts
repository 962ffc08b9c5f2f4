import type { ServiceWork } from '../spec/unit-spec.ts';

/* Dependency ordering for the services of one unit. */

type Waiting = Pick<ServiceWork, 'name' | 'after'>;

/** Sorts services after their dependencies, otherwise keeping the given order. */
export function startOrder<Service extends Waiting>(
  services: readonly Service[],
): readonly Service[] {
  const ordered = new Set<Service>();
  const visit = (service: Service, way: readonly string[]): void => {
    const { name, after } = service;
    if (way.includes(name)) {
      throw new Error(`the services ${[...way, name].join(', ')} form a dependency cycle`);
    }
    for (const { service: wanted } of after) {
      const other = services.find(one => one.name === wanted);
      if (other === undefined) throw new Error(`${name} depends on unknown service ${wanted}`);
      if (!ordered.has(other)) visit(other, [...way, name]);
    }
    ordered.add(service);
  };
  for (const service of services) if (!ordered.has(service)) visit(service, []);
  return [...ordered];
}

/**
 * Returns true if another service waits for this one to complete. An init service ends the unit
 * only if it fails. Any other service ends the unit even with exit code 0, or its absence would go
 * unnoticed.
 */
export const isPreparation = (services: readonly Waiting[], name: string): boolean =>
  services.some(({ after }) => after.some(one => one.service === name && one.is === 'completed'));
