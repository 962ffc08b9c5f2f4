import { useRef } from 'preact/hooks';
import { type RouteRequest, routeRequest } from '../../api/calls/route-request.ts';
import type { Cluster } from '../model/cluster-types.ts';
import { createSample, historyMs, type Observation, type Sample } from '../model/samples.ts';
import { useAccess } from '../state/session.ts';
import { get } from './http.ts';
import { type Resource, useResource } from './use-resource.ts';

export type ClusterHistory = Observation & { readonly samples: readonly Sample[] };

/** A shorter interval, such as after a manual refresh, would make the rates jump. */
const sampleIntervalMinMs = 500;

/** Polls the cluster's status, and records its activity for the charts. */
export function useCluster(): Resource<ClusterHistory> {
  const sampled = useRef<ClusterHistory | undefined>(undefined);
  const load = async (request: RouteRequest<Cluster>): Promise<ClusterHistory> => {
    const observation = { cluster: await get(request), atMs: Date.now() };
    const previous = sampled.current;
    if (previous !== undefined && observation.atMs - previous.atMs < sampleIntervalMinMs) {
      return { ...observation, samples: previous.samples };
    }
    const recent = previous?.samples.filter(({ atMs }) => observation.atMs - atMs < historyMs);
    const samples = [...(recent ?? []), createSample(previous, observation)];
    sampled.current = { ...observation, samples };
    return sampled.current;
  };
  // With `details`, the optional fields of the response are present.
  const request = routeRequest('GET /v1/cluster', {
    query: { details: true },
  }) as RouteRequest<Cluster>;
  return useResource(useAccess().can('cluster:monitor') ? request : undefined, {
    intervalMs: 1000,
    load,
  });
}
