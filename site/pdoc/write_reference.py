"""`write_reference.py FOLDER` documents the Python client with pdoc.

It fails if a public signature names a type of the client that no `__all__` has.
"""

import re
import sys
from pathlib import Path

import pdoc

MODULES = ["spillway", "spillway.testing"]
# These come before the others, which follow the alphabet.
FIRST = ["Demand", "AsyncDemand", "JobHandle", "Worker", "current_attempt", "Attempt", "Environment"]


def is_bare(member: pdoc.doc.Doc) -> bool:
    """Returns whether pdoc knows nothing of an attribute but its name."""
    return isinstance(member, pdoc.doc.Variable) and not (member.annotation_str or member.docstring)


def adjust(cls: pdoc.doc.Class) -> None:
    """Shows the members of private bases as the class's own, such as the constructor of Demand."""
    for (module, base), members in cls.inherited_members.items():
        if module.startswith("spillway") and base.startswith("_"):
            cls.own_members[:0] = members
    cls.bases = [base for base in cls.bases if not base[1].startswith("_")]
    # The class's docstring describes those of its attributes that are public.
    cls.own_members = [it for it in cls.own_members if not is_bare(it)]
    # Programs only read the other dataclasses.
    if "__dataclass_fields__" in vars(cls.obj) and cls.name != "RateLimit":
        cls.own_members = [it for it in cls.own_members if it.name != "__init__"]


def types_in(member: pdoc.doc.Doc) -> list[str]:
    """Returns the names of the client's types in the signature of a member that pdoc shows."""
    if "@private" in member.docstring or re.match("_(?!_init__)", member.name):
        return []
    if isinstance(member, pdoc.doc.Class):
        return [name for it in member.own_members for name in types_in(it)]
    text = member.signature if isinstance(member, pdoc.doc.Function) else member.annotation_str
    return re.findall(r"\bspillway\.[\w.]+", str(text))


# pdoc caches these objects, so it renders them with the changes.
modules = [pdoc.doc.Module.from_name(name) for name in MODULES]
for module in modules:
    first = {name: module.members[name] for name in FIRST if name in module.members}
    module.members = first | module.members
members = [it for module in modules for it in module.own_members]
for member in members:
    if isinstance(member, pdoc.doc.Class):
        adjust(member)

exported = {".".join(member.taken_from) for member in members}
if missing := {name for member in members for name in types_in(member)} - exported:
    sys.exit(f"Export these types in __all__, or mark their users @private: {sorted(missing)}")

pdoc.render.configure(
    docformat="google", show_source=False, template_directory=Path(__file__).parent
)
pdoc.pdoc(*MODULES, output_directory=Path(sys.argv[1]))
