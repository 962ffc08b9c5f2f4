import { z } from 'zod';
import type { ClusterView } from '../../client/cluster/cluster-view.ts';
import type { Evidence } from '../../client/cluster/diagnosis/collect-evidence.ts';
import { diagnose } from '../../client/cluster/diagnosis/diagnose.ts';
import { checkNames } from '../../common/conditions/definition.ts';
import type { Json } from '../core/json-schema.ts';

const check = z.enum(checkNames);
const measurement = z.number().nullable();

/** The response of `GET /v1/diagnostics`, and the output of `doctor --json`. */
export const diagnosticsSchema = z.object({
  ok: z.boolean().describe('True if there are no findings.'),
  health: z.enum(['GREEN', 'YELLOW', 'RED']),
  reason: z.string(),
  checked_at: z.string(),
  findings: z
    .array(
      z.object({
        check,
        code: z.string().describe('Identifies the kind of problem, such as `clockSkew`.'),
        severity: z.enum(['error', 'warning']),
        servers: z.array(z.string()),
        cause: z.string(),
        remedy: z.string(),
      }),
    )
    .describe('Errors come first.'),
  checks: z.array(
    z.object({ check, status: z.enum(['ok', 'warning', 'error', 'skipped']), summary: z.string() }),
  ),
  servers: z
    .array(
      z.object({
        id: z.string(),
        version: z.string().nullable(),
        clock_offset_ms: measurement,
        disk_sync_ms: measurement,
        disk_free_bytes: measurement,
        disk_total_bytes: measurement,
      }),
    )
    .describe('A value is null if the server is unreachable or could not measure it.'),
});

export type DiagnosticsBody = Json<z.infer<typeof diagnosticsSchema>>;

export function toDiagnosticsBody(view: ClusterView, evidence: Evidence): DiagnosticsBody {
  const { checks, findings } = diagnose(view, evidence);
  return {
    ok: findings.length === 0,
    health: view.health,
    reason: view.reason,
    checked_at: new Date().toISOString(),
    findings,
    checks,
    servers: evidence.servers.map(({ id, description, clock, diagnostics }) => ({
      id,
      version: description?.version ?? null,
      clock_offset_ms: clock ? Math.round(clock.offsetMs) : null,
      disk_sync_ms: diagnostics?.disk ? Number(diagnostics.disk.syncMs.toFixed(2)) : null,
      disk_free_bytes: diagnostics?.disk?.freeBytes ?? null,
      disk_total_bytes: diagnostics?.disk?.totalBytes ?? null,
    })),
  };
}
