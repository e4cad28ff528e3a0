# For openapi-python-client. Roles and types of events become plain strings.
literal_enums: true
# The generated code needs no formatting.
post_hooks: []
