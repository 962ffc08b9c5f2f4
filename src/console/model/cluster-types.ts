import type { ResponseBody } from '../../api/calls/route-request.ts';
import type { DetailedStatusBody } from '../../api/cluster/status-body.ts';
import type { Parsed } from '../../common/types.ts';

/* The HTTP API's cluster responses, as the console receives them. */

export type Cluster = Parsed<DetailedStatusBody>;
export type Health = Cluster['health'];
export type Member = Cluster['members'][number];
export type GossipAge = NonNullable<Member['gossip']>[number];
/** `counts` has one item per bound and one for larger samples. */
export type Histogram = NonNullable<Member['latency']>['commit'];
export type Faults = ResponseBody<'GET /v1/dev/faults'>;
export type Link = readonly [string, string];
