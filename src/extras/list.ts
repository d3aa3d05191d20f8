/** The extras: what nobody needs to protect a lock. Only the entry points import this list. Each extra may import those above it. */
import type { Extra } from '../commands/extra.ts';

export const extras: readonly Extra[] = [
  { name: 'audit-logs' },
  {
    name: 'fences',
    replica: () => import('./fences/replica/plug-in.ts'),
    commands: () => import('./fences/commands.ts'),
  },
  {
    name: 'failover',
    replica: () => import('./failover/replica/plug-in.ts'),
    commands: () => import('./failover/commands.ts'),
  },
  {
    name: 'diagnosis',
    replica: () => import('./diagnosis/replica/plug-in.ts'),
    commands: () => import('./diagnosis/commands.ts'),
  },
  { name: 'preflight', commands: () => import('./preflight/commands.ts') },
  { name: 'live-page', commands: () => import('./live-page/commands.ts') },
  {
    name: 'read-api',
    replica: () => import('./read-api/replica/plug-in.ts'),
    commands: () => import('./read-api/commands.ts'),
  },
  { name: 'demo', commands: () => import('./demo/commands.ts') },
];
