import type { ServiceSpec } from '../spec/unit-spec.ts';

/* Determines the order in which the services of an instance start, from their dependencies. */

type ServiceWithDependencies = Pick<ServiceSpec, 'name' | 'after'>;

/** Sorts services after their dependencies, otherwise keeping the given order. */
export function sortByDependencies<Service extends ServiceWithDependencies>(
  services: readonly Service[],
): readonly Service[] {
  const orderedServices = new Set<Service>();
  const visit = (service: Service, path: readonly string[]): void => {
    const { name, after: dependencies } = service;
    if (path.includes(name)) {
      throw new Error(`the services ${[...path, name].join(', ')} form a dependency cycle`);
    }
    for (const { service: dependency } of dependencies) {
      const requiredService = services.find(entry => entry.name === dependency);
      if (requiredService === undefined)
        throw new Error(`${name} depends on unknown service ${dependency}`);
      if (!orderedServices.has(requiredService)) visit(requiredService, [...path, name]);
    }
    orderedServices.add(service);
  };
  for (const service of services) if (!orderedServices.has(service)) visit(service, []);
  return [...orderedServices];
}

/**
 * Whether this is an init service, meaning that another service waits for it to complete. An init
 * service may exit successfully. Any other service that exits stops the whole instance.
 */
export const isInitService = (
  services: readonly ServiceWithDependencies[],
  name: string,
): boolean =>
  services.some(({ after: dependencies }) =>
    dependencies.some(entry => entry.service === name && entry.is === 'completed'),
  );
