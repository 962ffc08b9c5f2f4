import type { InstanceSpec } from '../spec/driver.ts';
import type { ServiceSpec } from '../spec/unit-spec.ts';

/** Builds a container's environment. The file's own variables override ours. */
export function buildContainerEnvironment(
  spec: InstanceSpec,
  service: ServiceSpec,
  node: string,
): Readonly<Record<string, string>> {
  // Compose sets no `PORT`, which would override the one that an image declares.
  const ports = service.isStandard === true ? [] : service.ports;
  const variables = buildServiceEnvironment(spec, { ...service, ports }, { node, ports });
  return { ...variables, ...service.environment };
}

/** Builds a service's environment for any driver. `ports` are the ports it must listen on. */
export function buildServiceEnvironment(
  { instance, epoch }: InstanceSpec,
  { name, environment, ports: declaredPorts }: ServiceSpec,
  { node, ports }: { readonly node: string; readonly ports: readonly number[] },
): Readonly<Record<string, string>> {
  const [firstPort] = ports;
  const portVariables = declaredPorts.map((port, index) => [`PORT_${port}`, String(ports[index])]);
  return {
    ...environment,
    ...(firstPort === undefined ? {} : { PORT: String(firstPort) }),
    ...Object.fromEntries(portVariables),
    SERVICE_NAME: name,
    SERVICE_INSTANCE: instance,
    // The epoch increases with every run, so other systems can use it as a fencing token.
    SERVICE_EPOCH: String(epoch),
    SERVICE_NODE: node,
  };
}
