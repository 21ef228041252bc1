// The generated codecs of administration. They have their own file, so that it can be cold code.
#include "wire/admin_messages.inc"
