import type { ServiceSpec } from '../spec/unit-spec.ts';

/* Dependency ordering for the services of one unit. */

type Dependent = Pick<ServiceSpec, 'name' | 'after'>;

/** Sorts services after their dependencies, otherwise keeping the given order. */
export function startOrder<Service extends Dependent>(
  services: readonly Service[],
): readonly Service[] {
  const ordered = new Set<Service>();
  const visit = (service: Service, path: readonly string[]): void => {
    const { name, after } = service;
    if (path.includes(name)) {
      throw new Error(`the services ${[...path, name].join(', ')} form a dependency cycle`);
    }
    for (const { service: dependency } of after) {
      const other = services.find(entry => entry.name === dependency);
      if (other === undefined) throw new Error(`${name} depends on unknown service ${dependency}`);
      if (!ordered.has(other)) visit(other, [...path, name]);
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
export const isInitService = (services: readonly Dependent[], name: string): boolean =>
  services.some(({ after }) =>
    after.some(entry => entry.service === name && entry.is === 'completed'),
  );
