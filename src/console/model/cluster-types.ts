import type { DiagnosticsBody } from '../../api/cluster/diagnostics-body.ts';
import type { FaultsBody } from '../../api/cluster/faults-body.ts';
import type { DetailedStatusBody } from '../../api/cluster/status-body.ts';
import type { Parsed } from '../../common/types.ts';

/* The HTTP API's cluster responses, as the console receives them. */

export type Cluster = Parsed<DetailedStatusBody>;
export type Health = Cluster['health'];
export type Member = Cluster['members'][number];
export type GossipAge = NonNullable<Member['gossip']>[number];
/** `counts` has one item per bound and one for larger samples. */
export type Histogram = NonNullable<Member['latency']>['commit'];
export type Diagnostics = Parsed<DiagnosticsBody>;
export type Faults = FaultsBody;
export type Link = Faults['cuts'][number];
