"""How tenants share the window of a stream: each may have eight times what it leaves free.

Adds stay pending while they wait for room in the queue. Without this rule, those of one tenant
would fill the window. Adds without a tenant still may, and a tenant's first add needs only space.
"""

_ROOM_FACTOR = 8


class TenantUsage:
    """Counts the pending adds of each named tenant, and their bytes."""

    def __init__(self) -> None:
        self._parts: dict[str, tuple[int, int]] = {}

    def count(self, tenant: str, size_bytes: int, change: int) -> None:
        """Counts an add that enters (1) or leaves (-1)."""
        if tenant:
            adds, used_bytes = self._parts.pop(tenant, (0, 0))
            if adds + change > 0:
                self._parts[tenant] = (adds + change, used_bytes + change * size_bytes)

    def is_full_for(self, tenant: str, size_bytes: int, free_slots: int, free_bytes: int) -> bool:
        """Whether the tenant would have too much with one more add, which leaves this free."""
        if tenant not in self._parts:
            return False
        adds, used_bytes = self._parts[tenant]
        return (
            adds + 1 > _ROOM_FACTOR * free_slots
            or used_bytes + size_bytes > _ROOM_FACTOR * free_bytes
        )
