"""Doubles numbers."""

import spillway

worker = spillway.Worker()
worker.capability("doubles", spillway.JsonContract("doubles"))(lambda number: 2 * number)
worker.run()
