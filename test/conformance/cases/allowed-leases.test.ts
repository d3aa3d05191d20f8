/** lockwarden allows the Lease writes of well-behaved clients. */
import { allowedLeases } from './support/allowed-leases.ts';
import { startGround } from './support/ground.ts';

allowedLeases(startGround);
