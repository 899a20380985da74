"""`rpk profile edit`."""

from rpk.config import rpk_yaml
from rpk.config.run import current
from rpk.out.output import DONE_FIELDS
from rpk.profile.editor import edited
from rpk.profile.store import ProfileName, check_name, check_name_unused, open_file, selected_name

EXAMPLES = (
    ("rpk profile edit", "the selected profile"),
    ("EDITOR=vi rpk profile edit staging", "edit or create a named profile"),
)
OUTPUT = {**DONE_FIELDS, "name": "string"}
DRY_RUN = True


def command(
    name: ProfileName = None,
) -> None:
    """Edit a profile as YAML in your editor (VISUAL, EDITOR, or else nano or vi).

    The result is validated before it is saved. The profile is created if it does not exist.
    """
    run = current()
    file = open_file(run)
    profile_name = name or selected_name(run, file)
    profile = file.profile(profile_name)
    with edited(run, profile if profile is not None else {"name": check_name(profile_name)}) as written:
        if written is None and profile is not None:
            run.out.done(f'Profile "{profile_name}" is unchanged.', name=profile_name)
            return
        content = written if written is not None else {"name": profile_name}
        new_name = check_name(str(content.setdefault("name", profile_name)))
        if new_name != profile_name:
            check_name_unused(file, new_name)
        rpk_yaml.settings_of(content, file.path)
        rpk_yaml.warn_unknown(
            content, rpk_yaml.PROFILE_SCHEMA, file.path, f"profile {new_name}: ", run.out.warning
        )
        if profile is None:
            file.profiles.append(content)
        else:
            file.profiles[file.profiles.index(profile)] = content
            if file.current_profile == profile_name:
                file.data["current_profile"] = new_name
        file.save()
    run.out.done(f'Saved profile "{new_name}".', name=new_name)
